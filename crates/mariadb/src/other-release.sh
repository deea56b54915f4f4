# shellcheck shell=dash
service=$1
shift
[ $# != 0 ] || exit 0
for package in /usr/lib/python3*/*-packages/"$service"; do
    migrations=$(grep -rhsE --include='*.py' '^(down_)?revision = ' "$package" | tr '"' "'")
    [ -n "$migrations" ] || continue
    for version; do
        case $migrations in
        *"down_revision = '$version'"*) echo "is of an older release than the site's $service (version $version)"; exit ;;
        *"revision = '$version'"*) ;;
        *) echo "is of a release that the site's $service does not know (version $version)"; exit ;;
        esac
    done
done
