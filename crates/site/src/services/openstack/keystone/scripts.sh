# shellcheck shell=dash

keystone_manage() {
    quietly as_user keystone keystone-manage --log-file /dev/null "$@"
}

create_keystone_keys() {
    keystone_manage fernet_setup --keystone-user keystone --keystone-group keystone &
    keystone_manage credential_setup --keystone-user keystone --keystone-group keystone
    wait $!
}

# key_checksums DIRECTORY: the key in use comes last.
key_checksums() {
    local number
    for number in $(find "$1" -maxdepth 1 -regex '.*/[0-9]+' -printf '%f\n' | sort -n); do sha256sum <"$1/$number"; done
}

pack_keystone_keys() {
    tar -cz etc/keystone/fernet-keys etc/keystone/credential-keys | base64 -w0
}

unpack_keystone_keys() {
    set_aside /etc/keystone/fernet-keys
    set_aside /etc/keystone/credential-keys
    printf %s "$1" | base64 -d | tar -xpz
}

# bootstrap_keystone USER REGION PASSWORD: the user's project has the same name.
bootstrap_keystone() {
    export OS_BOOTSTRAP_PASSWORD="$3"
    keystone_manage bootstrap --bootstrap-username "$1" --bootstrap-project-name "$1" --bootstrap-region-id "$2"
}

# take_imported_keys DIRECTORY: does nothing without it.
take_imported_keys() {
    local name
    [ -d "$1" ] || return 0
    for name in fernet-keys credential-keys; do
        set_aside "/etc/keystone/$name"
        install -d -o keystone -g keystone -m 700 "/etc/keystone/$name"
        find "$1/$name" -maxdepth 1 -name '[0-9]*' -exec install -o keystone -g keystone -m 600 -t "/etc/keystone/$name" {} +
    done
    sync -f /etc/keystone
}
