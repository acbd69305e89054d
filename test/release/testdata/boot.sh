#!/usr/bin/env bash
# boot.sh DIR SHARED boots systemd in a container whose files are in memory, over this machine's programs. SHARED appears at
# /shared. It must run in network and mount namespaces of its own. The cgroups that it makes are listed in DIR/cgroups.
set -euo pipefail
dir=$1 shared=$2

# systemd manages what is below its own cgroup, so it gets a new one in every hierarchy.
while IFS=: read -r _ controllers path; do
    hierarchy=/sys/fs/cgroup/${controllers#name=}
    [[ -z $controllers && -d /sys/fs/cgroup/unified ]] && hierarchy=/sys/fs/cgroup/unified
    group=$hierarchy$path/holdfast-test-$$
    mkdir "$group"
    echo "$group" >> "$dir/cgroups"
    if [[ $controllers == cpuset ]]; then
        for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" > "$group/$file"; done
    fi
    echo $$ > "$group/cgroup.procs"
done <<< "$(cat /proc/self/cgroup)"

mount -t tmpfs tmpfs /run # for the locks of systemd-nspawn
root=/run/root
for tree in usr var/lib/dpkg; do
    mkdir -p $root/$tree /run/{upper,work}/$tree
    mount -t overlay overlay -o "lowerdir=/$tree,upperdir=/run/upper/$tree,workdir=/run/work/$tree" $root/$tree
done
for link in bin sbin lib lib64; do ln -s usr/$link $root/$link; done
mkdir -p $root/{etc,home,root,var/log,var/tmp}
echo 'root:x:0:0::/root:/bin/sh' > $root/etc/passwd
echo 'root:x:0:' > $root/etc/group
rm -f $root/var/lib/dpkg/{statoverride,triggers/File} # they need other users, such as man
tr -d - < /proc/sys/kernel/random/uuid > $root/etc/machine-id # without one, systemd would enable every unit

# Only the journal runs, and whatever the test starts.
idle=()
for wants in /usr/lib/systemd/system/*.wants; do idle+=("--tmpfs=$wants"); done
# systemd-nspawn exits with the status 133 at a reboot.
# shellcheck disable=SC2016 # the inner shell expands them
exec unshare --pid --fork --kill-child --mount-proc sh -c 'while "$@"; test $? = 133; do :; done' sh \
    systemd-nspawn --quiet --directory $root --register no --keep-unit --console pipe --link-journal no --resolv-conf off --timezone off \
    --bind-ro "$shared:/shared" "${idle[@]}" --boot systemd.unit=systemd-journald.service
