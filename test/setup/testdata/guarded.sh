#!/bin/sh
# guarded.sh DIR SCRIPT runs a script as on a packaged host, whose /etc and /var/lib are in DIR. It needs user, mount and network
# namespaces of its own, and no root. They have a single uid, which the user holdfast therefore shares with root.
set -e
cd "$1"
ip link set lo up
mount --no-mtab --bind etc /etc
mount --no-mtab --bind lib /var/lib
PATH=$1/bin:$PATH exec sh -ec "$2"
