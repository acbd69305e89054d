#!/bin/sh
# /var/lib/holdfast and its owner stay, even after a purge: they may hold the last copy of the data.
set -e
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
fi
