# shellcheck shell=dash
# Arguments: the file with the CAs or an empty word, and URLs. It runs in a directory with the options file `client.cnf`, and keeps
# "LONGEST_WAIT_MS LAST_RESULT" in `report`.
trusted=$1
shift

attempt() {
    local url
    if grep -q '^user' client.cnf; then
        timeout 60 mariadb --defaults-file=client.cnf -e 'DO 1' || return
    else
        # A refused login is an answer too.
        timeout 60 mariadb-admin --defaults-file=client.cnf ping || return
    fi
    for url; do curl -fsS --noproxy '*' -m 60 ${trusted:+--cacert "$trusted"} -o /dev/null "$url" || return; done
}

longest=0
since=$(date +%s%3N)
while :; do
    if result=$(attempt "$@" 2>&1); then result=ok; else result="failed: $result"; fi
    waited=$(($(date +%s%3N) - since))
    [ $waited -le $longest ] || longest=$waited
    printf '%s %s\n' $longest "$result" >report.new && mv report.new report
    sleep 1
    [ "$result" != ok ] || since=$(date +%s%3N)
done
