# shellcheck shell=dash
# RECORD is the name of the file in $STATE/files that has the checksums of a file's versions.

# file_owner USER GROUP: the group is root if the host has no such group.
file_owner() {
    if getent group "$2" >/dev/null; then echo "$1:$2"; else echo "$1:root"; fi
}

# examine_file PATH RECORD USER GROUP MODE IS_REPLACEABLE...: prints one line, which is empty if the file does not exist.
examine_file() {
    local path="$1" record="$STATE/files/$2" wanted="$3:root $5" sum known=
    [ "$4" = root ] || wanted="$(file_owner "$3" "$4") $5"
    shift 5
    if [ -e "$path" ]; then
        sum=$(sha256sum <"$path")
        [ ! -s "$record" ] || read -r known <"$record" || true
        if [ "$known" = "${sum%% *}" ] || grep -qxs "${sum%% *}" "$record" || "$@" || is_pristine "$path"; then printf 'known '; else printf 'edited '; fi
        if [ -s "$record" ] && [ "$(stat -L -c '%U:%G %a' "$path")" = "$wanted" ]; then printf 'same '; else printf 'other '; fi
        base64 -w0 "$path"
    fi
    echo
}

begin_replacing_files() {
    install -d -m 700 "$STATE" "$STATE/files" "$STATE/previous"
    trap 'systemctl daemon-reload' EXIT
}

keep_edited_file() {
    mkdir -p "$STATE/edited"
    cp -pL --backup=numbered --parents "$1" "$STATE/edited"
}

# replace_file PATH RECORD USER GROUP MODE TEXT: the record has both versions while the file is replaced.
replace_file() {
    local path="$1" new="$1.quorate-new" record="$STATE/files/$2" sum
    mkdir -p "$(dirname "$path")"
    rm -f "$new"
    [ ! -e "$path" ] || [ -e "$STATE/previous/$2" ] || cp -pL "$path" "$STATE/previous/$2"
    (umask 077; printf %s "$6" >"$new")
    chown "$(file_owner "$3" "$4")" "$new"
    chmod "$5" "$new"
    sum=$(printf %s "$6" | sha256sum | cut -c-64)
    echo "$sum" >>"$record"
    sync "$record" "$new"
    mv "$new" "$path"
    sync "$(dirname "$path")"
    echo "$sum" >"$record"
}

# remove_file PATH RECORD
remove_file() {
    rm -f "$STATE/files/$2" "$1"
    sync "$(dirname "$1")"
}

# put_file_back PATH RECORD: prints the path if it had an earlier version.
put_file_back() {
    local previous="$STATE/previous/$2"
    [ -e "$previous" ] && ! cmp -s "$previous" "$1" || return 0
    sha256sum <"$previous" | cut -c-64 >>"$STATE/files/$2"
    cp -p "$previous" "$1.quorate-new"
    sync "$1.quorate-new"
    mv "$1.quorate-new" "$1"
    echo "$1"
}

# All of the site's files have just been written. One that differs from its record is no longer among them.
forget_foreign_files() {
    local record
    for record in "$STATE"/files/*; do
        sha256sum "$(echo "${record##*/}" | sed 's,%2F,/,g; s,%40,@,g')" 2>/dev/null | grep -qsFf "$record" || rm -f "$record"
    done
}
