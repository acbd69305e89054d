#!/bin/sh
# Installs this folder in /etc/holdfast, and starts its service. Run it as root, once the package is installed.
# It never restarts a service, and it keeps the files that were edited on this host since its last run.
set -eu
cd "$(dirname "$0")"
etc=/etc/holdfast
checksums=$etc/.installed
drop_in=/etc/systemd/system/holdfast.service.d/backups.conf
changed=

fail() {
    echo "$0: $*" >&2
    exit 1
}

# A node with data would not start under another id, nor find its cluster with another secret.
refuse_other_node() {
    test -e /var/lib/holdfast/node.json || return 0
    cure="Nothing was changed. If its data is of no use, stop the service holdfast and empty /var/lib/holdfast."
    grep . cluster.secret | grep -qsFxf - $etc/cluster.secret ||
        fail "this host has a node with another secret than this folder's. $cure"
    grep -qFx "$(grep '^id ' holdfast.conf)" $etc/holdfast.conf ||
        fail "this host has a node with another id than this folder's. $cure"
}

# A node would tell the others to reach it at the wrong host. Only a host that has a node's name can know that.
refuse_other_host() {
    name=$(uname -n | cut -d . -f 1)
    if grep -qiE "^join (.*,)?${name}[.:]" holdfast.conf && ! grep -qiE "^(id|advertise) $name([.:]|$)" holdfast.conf; then
        fail "this host is $name, but this folder is another node's. Nothing was changed."
    fi
}

# copy FILE TARGET replaces the target at once, because a running service reads some files again when they change.
copy() {
    case $1 in
    *.crt) mode=644 ;;
    *) mode=640 ;;
    esac
    install -m $mode -o root -g holdfast "$1" "$2.partial"
    mv "$2.partial" "$2"
}

is_as_installed() { sha256sum < "$1" | cmp -s - "$checksums/${1##*/}"; }

update() {
    if cmp -s "$1" "$etc/$1"; then
        copy "$1" "$etc/$1" # for its owner and mode
    elif test ! -e "$etc/$1" || is_as_installed "$etc/$1"; then
        copy "$1" "$etc/$1"
        changed="$changed $1"
    elif test ! -e "$checksums/$1"; then # the package's file, or one from before
        cp -p "$etc/$1" "$etc/$1.old"
        copy "$1" "$etc/$1"
        changed="$changed $1"
    elif ! is_as_installed "$1"; then
        copy "$1" "$etc/$1.new"
        echo "$etc/$1 was edited on this host, so it stays. Take what you need from $etc/$1.new."
    fi
    sha256sum < "$1" > "$checksums/$1"
}

allow_backups() {
    dir=$(sed -n 's/^ReadWritePaths=-//p' backups.unit)
    test -d "$(dirname "$dir")" || fail "the backups go to $dir; mount its file system first"
    test -d "$dir" || install -d -m 700 -o holdfast -g holdfast "$dir"
    setpriv --reuid holdfast --regid holdfast --init-groups test -w "$dir" ||
        fail "the user holdfast cannot write to $dir; it needs that right, and the same uid on all nodes"
    install -D -m 644 backups.unit $drop_in
    systemctl daemon-reload
}

say_what_remains() {
    echo "$service keeps running. Changed files:${changed:- none}."
    case $changed in
    *users.acl*) echo "Apply the users with ACL LOAD, once all nodes have the file." ;;
    esac
    case $changed in
    *.conf* | *.env*) echo "Changed settings apply from the next restart: $restart" ;;
    esac
}

if test -e holdfast.conf; then
    service=holdfast settings=$etc/holdfast.conf
    restart="sudo holdfast may-stop --config $settings --wait 5m && sudo systemctl restart $service"
else
    service=holdfast-agent settings=$etc/agent.conf
    restart="sudo systemctl restart $service"
fi
test "$(id -u)" = 0 || fail "run this with sudo"
systemctl cat $service > /dev/null 2>&1 || fail "systemd has no service $service; install the package holdfast first"
if test $service = holdfast; then
    refuse_other_node
    refuse_other_host
fi
test ! -e backups.unit || allow_backups

install -d -m 700 $checksums
for file in *.conf *.env *.acl *.secret *.password *.key *.crt; do
    test ! -e "$file" || update "$file"
done
holdfast check --config $settings || fail "remove that cause, or correct $settings, and run this again"
systemctl enable --quiet $service
if systemctl is-active --quiet $service; then
    say_what_remains
    exit
fi
systemctl reset-failed $service 2> /dev/null || true
if ! systemctl start $service; then
    systemctl disable --quiet --now $service # or it might take another service's port at the next boot
    journalctl --no-pager --output cat --lines 8 --unit $service >&2
    fail "$service did not start. Remove the cause, or correct $settings, and run this again."
fi
echo "$service has started, and will start at every boot."
