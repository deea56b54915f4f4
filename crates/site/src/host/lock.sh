# shellcheck shell=dash

# hold_lock MARKER HOLDER SCRIPTS_LOCK: holds the lock of `up` until standard input ends, or is silent for two minutes.
hold_lock() {
    local file=/run/quorate-up.lock
    exec 9>>$file
    flock -w 3 9 || { echo "$1 held $(cat $file)"; exit; }
    printf '%s, since %s' "$2" "$(date '+%F %T %Z')" >$file
    flock -w 1 "$3" true || { echo "$1 busy"; until flock -w 1 "$3" true; do echo || exit; done; }
    echo "$1 locked"
    while [ -n "$(timeout 120 head -c 1)" ]; do :; done
    exit
}
