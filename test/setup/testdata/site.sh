#!/bin/sh
# The first process of a site's namespaces. It shows the site's directory at /mnt, and ends when its input does.
set -e
mount --bind "$1" /mnt
mount -t tmpfs none /run
for n in $(seq 200); do echo "10.0.0.$n h$n"; done > /mnt/names
mount --bind /mnt/names /etc/hosts
test ! -e /usr/bin/holdfast || mount --bind /dev/null /usr/bin/holdfast
ip link set lo up
ip link add lan address 02:00:00:00:00:01 type bridge
ip address add 10.0.0.254/24 dev lan
ip link set lan up
echo ready
cat # the shell reaps orphans while it waits
exit
