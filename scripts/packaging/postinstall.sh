#!/bin/sh
# An upgrade restarts what runs. An installation starts nothing: an unconfigured node would bootstrap its own cluster.
set -e
case $1 in
abort-*) exit 0 ;; # dpkg has replaced nothing
esac
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart holdfast.service holdfast-agent.service || echo "holdfast did not restart: see journalctl -u 'holdfast*'" >&2
fi
