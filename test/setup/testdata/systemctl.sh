#!/bin/bash
# Runs the commands of the package's units. "show" prints any /etc/UNIT.properties, and a start fails if there is /etc/UNIT.fails.
unit=${!#}
unit=${unit%.service}
pid=/var/lib/$unit.pid log=/var/lib/$unit.log

is_active() { [[ -s $pid ]] && kill -0 "$(< "$pid")" 2> /dev/null; }

stop() {
    is_active && kill "$(< "$pid")"
    while is_active; do sleep .02; done
    rm -f "$pid"
}

start() {
    [[ ! -e /etc/$unit.fails ]] || return
    is_active && return
    local arguments=(agent) file=/etc/holdfast/agent.env variables groups
    if [[ $unit == holdfast ]]; then
        arguments=(serve --config /etc/holdfast/holdfast.conf) file=/etc/holdfast/s3.env
        install -d -m 700 -o holdfast -g holdfast /var/lib/holdfast
    fi
    groups=$(sed -n s/^SupplementaryGroups=/,/p /etc/systemd/system/"$unit".service.d/*.conf 2> /dev/null)
    install -d -o holdfast -g holdfast /run/holdfast-agent
    mapfile -t variables < <(grep -s '^[A-Z]' $file)
    : > "$log"
    setsid env -i "${variables[@]}" setpriv --reuid 990 --regid 990 --groups "holdfast$groups" /mnt/bin/holdfast "${arguments[@]}" &> "$log" < /dev/null &
    echo $! > "$pid"
    until grep -q '"serving"' "$log"; do
        is_active || { cat "$log"; return 1; }
        sleep .02
    done
}

case $1 in
    is-active) is_active ;;
    show) [[ ! -e /etc/$unit.properties ]] || cat "/etc/$unit.properties" ;;
    start) start ;;
    stop) stop ;;
    restart) stop && start ;;
    bind) exit 1 ;;
esac
