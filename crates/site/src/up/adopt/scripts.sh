# shellcheck shell=dash

pacemaker_maintenance() {
    crm_attribute --type crm_config --name maintenance-mode "$@"
}

is_pacemaker_in_maintenance() {
    [ "$(pacemaker_maintenance --query --quiet)" = true ]
}

# has_maintenance_value VALUE: an empty value means that the option is not set.
has_maintenance_value() {
    cibadmin --query && [ "$(pacemaker_maintenance --query --quiet || true)" = "$1" ]
}

# record_before_adoption NAME KEEPS_EXISTING UNIT...
record_before_adoption() {
    local file="$STATE/$1" unit
    if [ "$2" = true ] && [ -e "$file" ]; then return; fi
    shift 2
    install -d -m 700 "$STATE"
    {
        for unit; do
            if systemctl -q is-active "$unit"; then echo active "$unit"; fi
            if systemctl -q is-enabled "$unit" 2>/dev/null; then echo enabled "$unit"; fi
        done
        if systemctl -q is-active pacemaker; then echo "maintenance $(pacemaker_maintenance --query --quiet 2>/dev/null || true)"; fi
        if is_member; then echo member; fi
    } >"$file.new"
    sync "$file.new"
    mv "$file.new" "$file"
    sync "$STATE"
}

is_stopped_and_disabled() {
    ! systemctl -q is-active "$1" && ! systemctl -q is-enabled "$1"
}

# Outside maintenance mode, Pacemaker would stop its resources, so `set -e` ends the script then.
stop_pacemaker_unit() {
    if systemctl -q is-active pacemaker; then is_pacemaker_in_maintenance; fi
    systemctl -q disable --now "$1"
}

# A unit that is still stopping does not count.
has_quorate_stopped() {
    case $(systemctl is-active quorate) in
        inactive | failed | unknown) ! systemctl -q is-enabled quorate ;;
        *) false ;;
    esac
}

# has_states UNIT STATE...
has_states() {
    local unit="$1" wanted
    shift
    for wanted; do systemctl -q "is-$wanted" "$unit" || return; done
}

wipe_membership() {
    ! is_member || quorate --yes leave --wipe
    rm -f "$STATE/cluster.crm"
}

# has_pacemaker_joined MEMBERS
has_pacemaker_joined() {
    systemctl -q is-active pacemaker && [ "$(crm_node --quorum)" = 1 ] && [ "$(crm_node --partition | wc -w)" -ge "$1" ] &&
        crmadmin --status "$(crm_node --name)" 2>&1 | grep -qE 'S_IDLE|S_NOT_DC'
}

stop_own_sbd() {
    is_stopped_and_disabled quorate-sbd || systemctl -q disable --now quorate-sbd
}
