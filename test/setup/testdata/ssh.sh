#!/bin/sh
# ssh [-t] hN COMMAND runs a command with that host's network, /etc and /var/lib. The first call creates the host, with the package.
set -e
test "$1" != -t || shift
name=$1 root=/mnt/hosts/$1
shift
if test ! -d "$root"; then
    mkdir -p "$root/etc/holdfast" "$root/lib" "$root/home"
    cp -a /etc/ld.so.cache /etc/hosts "$root/etc"
    printf 'root:x:0:0::/:/bin/sh\nholdfast:x:990:990::/:/bin/false\nwww-data:x:33:33::/:/bin/false\ncron:x:40:40::/:/bin/false\n' > "$root/etc/passwd"
    printf 'root:x:0:\nholdfast:x:990:\nwww-data:x:33:\njobs:x:40:\n' > "$root/etc/group"
    holdfast template node > "$root/etc/holdfast/holdfast.conf"
    holdfast template agent > "$root/etc/holdfast/agent.env"
    ip netns add "$name"
    ip link add "$name" master lan up type veth peer name eth0 netns "$name"
    printf 'link set lo up\nlink set eth0 up\naddress add 10.0.0.%s/24 dev eth0\n' "${name#h}" | ip -n "$name" -batch -
fi
cd "$root/home"
exec nsenter --net="/run/netns/$name" unshare -mu sh -ec "hostname $name; mount --bind ../etc /etc; mount --bind ../lib /var/lib; $*"
