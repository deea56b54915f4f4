# shellcheck shell=dash
# Each function takes `check` or `write` first, and prints what differs.

# put_text check|write PATH TEXT: succeeds if the file differed.
put_text() {
    [ "$(read_if_present "$2")" != "$(printf %s "$3")" ] || return 1
    echo "$2"
    [ "$1" = check ] || { mkdir -p "$(dirname "$2")" && printf %s "$3" >"$2"; } || exit 1
}

# open_ufw check|write RULE...: each rule ends with a comment of its own. New rules are added before the former ones are deleted.
open_ufw() {
    local mode="$1" added rule
    shift
    grep -qsx ENABLED=yes /etc/ufw/ufw.conf && command -v ufw >/dev/null || return 0
    added=$(ufw show added)
    for rule; do
        case $added in *"'${rule##* }'"*) continue ;; esac
        echo "+ufw $rule"
        # shellcheck disable=SC2086
        [ "$mode" = check ] || ufw $rule
    done
    printf '%s\n' "$added" | sed -n "s/^ufw \(.*\) comment '\(quorate-[0-9a-f]*\)'$/\2 \1/p" | while read -r name rule; do
        case "$* " in *" $name "*) continue ;; esac
        echo "-ufw $rule"
        # shellcheck disable=SC2086
        [ "$mode" = check ] || ufw delete $rule </dev/null
    done
}

# exclude_from_updates check|write TEXT
exclude_from_updates() {
    ! command -v unattended-upgrade >/dev/null || put_text "$1" /etc/apt/apt.conf.d/99quorate-site "$2" || true
}

# keep_addresses check|write: when it restarts, systemd-networkd removes the addresses that others have added to its interfaces.
keep_addresses() {
    local file
    systemctl -q is-active systemd-networkd || return 0
    sed -n 's/^NETWORK_FILE=//p' /run/systemd/netif/links/* 2>/dev/null | tr -d '"' | sort -u | while read -r file; do
        # A setting of the operator stays.
        grep -qs '^KeepConfiguration=' "$file" || put_text "$1" "/etc/systemd/network/${file##*/}.d/quorate.conf" '[Network]
KeepConfiguration=static
' || true
    done
}

# extend_profile check|write RULES: the package's profile includes a local file, which gets one line.
extend_profile() {
    local line='include if exists <quorate/mariadbd>' profile own is_changed=
    [ -d /sys/kernel/security/apparmor ] || return 0
    profile=$(grep -lsE '^[^#]*/usr/sbin/mariadbd .*[{]' /etc/apparmor.d/*mariadbd /etc/apparmor.d/*mysqld | head -n 1)
    [ -n "$profile" ] && [ ! -e "/etc/apparmor.d/disable/${profile##*/}" ] || return 0
    own=$(sed -n 's|^[# ]*include .*<\(local/[^>]*\)>.*|/etc/apparmor.d/\1|p' "$profile" | head -n 1)
    [ -n "$own" ] || { echo "$profile includes no local file; add the line: include if exists <local/mariadbd>" >&2; return 1; }
    ! put_text "$1" /etc/apparmor.d/quorate/mariadbd "$2" || is_changed=yes
    if ! grep -qsxF "$line" "$own"; then
        echo "$own"
        is_changed=yes
        [ "$1" = check ] || { mkdir -p "${own%/*}"; printf '\n%s\n' "$line" >>"$own"; }
    fi
    # The next run must try again if the profile does not load.
    [ "$1" = check ] || [ -z "$is_changed" ] || apparmor_parser -r "$profile" || { rm /etc/apparmor.d/quorate/mariadbd; return 1; }
}
