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
