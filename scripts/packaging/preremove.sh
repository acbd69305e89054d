#!/bin/sh
# The argument is "remove" (dpkg) or 0 (rpm) unless this is an upgrade.
set -e
case $1 in
remove | 0)
    if [ -d /run/systemd/system ]; then
        systemctl disable --now holdfast.service holdfast-agent.service || true
    fi
    ;;
esac
