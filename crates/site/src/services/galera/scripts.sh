# shellcheck shell=dash

# The databases in a data directory, apart from MariaDB's own.
own_databases() {
    [ ! -d "$1" ] || find "$1/" -mindepth 1 -maxdepth 1 -type d ! -name mysql ! -name sys \
        ! -name performance_schema ! -name lost+found ! -name '[.#]*' -printf '%f '
}

# install_system_tables DATA LOG: they are built elsewhere, so a partial set is never taken for a database.
install_system_tables() {
    local data="$1" new="$1/.quorate-new"
    install -d -o mysql -g mysql "$data" "$(dirname "$2")"
    if [ ! -d "$data/mysql" ]; then
        rm -rf "$new"
        install -d -o mysql -g mysql "$new"
        quietly mariadb-install-db --no-defaults --user=mysql --datadir="$new" --skip-test-db
        find "$new" -mindepth 1 -maxdepth 1 ! -name mysql -exec cp -a -t "$data" {} +
        sync -f "$new"
        mv "$new/mysql" "$data/"
        rm -rf "$new"
    fi
}

# check_before_bootstrap DATA
check_before_bootstrap() {
    if pidof mariadbd mysqld >/dev/null; then echo 'a database server is already running'; exit 1; fi
    if [ ! -d "$1/mysql" ] && [ -n "$(find "$1/" -name '*.ibd' ! -path '*/.quorate-new/*' 2>/dev/null)" ]; then
        echo "$1 contains tables, but no system database"
        exit 1
    fi
}

# bootstrap_galera DATA LOG SOCKET SQL: starts the server alone and without a network, and stops it cleanly.
bootstrap_galera() {
    local state="$1/grastate.dat" socket="$3" server
    install -d -o mysql -g mysql "$(dirname "$socket")"
    [ ! -e "$state" ] || sed -i 's/^safe_to_bootstrap: 0/safe_to_bootstrap: 1/' "$state"
    mariadbd --user=mysql --socket="$socket" --log-error="$2" --wsrep-cluster-address=gcomm:// --skip-networking >/dev/null 2>&1 &
    server=$!
    until mariadb-admin --no-defaults --socket="$socket" ping >/dev/null 2>&1; do
        kill -0 $server 2>/dev/null || { echo 'the server exited'; exit 1; }
        sleep 0.2
    done
    # If this fails, a later step tries again and reports why.
    mariadb --no-defaults --socket="$socket" --user=root -e "$4" >/dev/null 2>&1 || true
    kill $server
    wait $server
    grep -q '^safe_to_bootstrap: 1' "$state"
    sync -f "$1"
}

# saved_position DATA: the state UUID and the last transaction, which is -1 unless the server has stopped cleanly.
saved_position() {
    read_if_present "$1/grastate.dat" | awk '$1 == "uuid:" || $1 == "seqno:" { printf "%s ", $2 }'
}

# recover_position DATA: after a crash, saves the position that InnoDB has.
recover_position() {
    local found
    grep -qs '^seqno: *-1' "$1/grastate.dat" || return 0
    check_before_bootstrap "$1"
    found=$(mariadbd --user=mysql --skip-log-error --skip-networking --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: *\([0-9a-f-]*:[0-9][0-9]*\).*/\1/p')
    [ -z "$found" ] || sed -i "s/^uuid:.*/uuid:    ${found%:*}/; s/^seqno:.*/seqno:   ${found#*:}/" "$1/grastate.dat"
}
