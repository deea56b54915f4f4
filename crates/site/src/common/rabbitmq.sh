# shellcheck shell=dash

# broker_tool PREFIX COMMAND...: PREFIX is empty for the distribution's RabbitMQ.
broker_tool() {
    local prefix="$1"
    shift
    # Erlang's idle schedulers would otherwise spin.
    export ERL_FLAGS='+sbwt none +sbwtdcpu none +sbwtdio none'
    # If root runs them, Debian's tools pass their arguments through a shell.
    setpriv --reuid rabbitmq --regid rabbitmq --init-groups env HOME=/var/lib/rabbitmq PATH="${prefix:+$prefix/bin:$prefix/sbin:}$PATH" \
        RABBITMQ_CONF_ENV_FILE=/etc/rabbitmq/rabbitmq-env.conf "$@"
}

# import_definitions PREFIX JSON
import_definitions() {
    definitions=$(mktemp /run/quorate-XXXXXX.json)
    trap 'rm -f "$definitions"' EXIT
    printf %s "$2" >"$definitions"
    chown rabbitmq "$definitions"
    quietly broker_tool "$1" rabbitmqctl -q import_definitions "$definitions"
}
