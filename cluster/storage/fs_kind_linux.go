package storage

import "golang.org/x/sys/unix"

const (
	inMemory   = "it is held in memory, so a reboot erases the node's data"
	onNetwork  = "a network file system may not honor fsync and file locks, and may not reserve space"
	inLayer    = "a container's own layer is erased with the container: mount a volume"
	inUserland = "whether it honors fsync and file locks depends on its driver"
)

// Unsupported returns the name of the file system that holds dir and what is wrong with it, if it is known to be unfit
// for a data directory. Both results are "" otherwise.
func (SystemFS) Unsupported(dir string) (name, why string) {
	var system unix.Statfs_t
	if unix.Statfs(dir, &system) != nil {
		return "", ""
	}
	return unsupportedKind(uint32(system.Type))
}

func unsupportedKind(magic uint32) (name, why string) {
	switch magic {
	case unix.TMPFS_MAGIC:
		return "tmpfs", inMemory
	case unix.RAMFS_MAGIC:
		return "ramfs", inMemory
	case unix.NFS_SUPER_MAGIC:
		return "NFS", onNetwork
	case unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return "SMB", onNetwork
	case unix.V9FS_MAGIC:
		return "9p", onNetwork
	case unix.CEPH_SUPER_MAGIC:
		return "CephFS", onNetwork
	case unix.FUSE_SUPER_MAGIC:
		return "FUSE", inUserland
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlayfs", inLayer
	}
	return "", ""
}
