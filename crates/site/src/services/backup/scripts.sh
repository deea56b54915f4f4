# shellcheck shell=dash

# explain_backup_error COMMAND...: after a failure, lists the backups again for a message in plain text.
explain_backup_error() {
    local output
    output=$("$@") || { quorate database list; exit 1; }
    printf %s "$output"
}

# install_saved_keys SAVED MARK DIRECTORY...: sets the mark if the lost site had Keystone's keys.
install_saved_keys() {
    local saved="$1" name="$2" directory
    shift 2
    for directory; do
        has_content "$saved$directory" || return 0
    done
    for directory; do
        set_aside "$directory"
        mkdir -p "$directory"
        cp -a "$saved$directory/." "$directory"
        sync -f "$directory"
    done
    mark "$name"
}

# The first backup of a large database takes long.
has_no_failed_backup() {
    ! quorate --json status | grep -q -e backup-failed -e backup-destination -e backup-archive-behind
}

list_backups() {
    [ ! -d "$1" ] || find "$1/" -ignore_readdir_race -maxdepth 1 -type f ! -name '.*' -printf '%Ts %s %f\n'
}

# accept_backups INCOMING DIRECTORY
accept_backups() {
    sync -f "$1"
    find "$1" -type f -exec mv -t "$2" {} +
    rmdir "$1"
    sync "$2"
}
