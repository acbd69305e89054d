package localusers

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// linux is the kernel of Linux. It tells the owner of a Unix socket's peer through socket options, and that of a TCP
// socket through sock_diag(7).
type linux struct {
	diag *sockDiag

	// In a user namespace, all accounts and groups from outside appear under these numbers, which therefore identify
	// nobody. They are noID if the namespace maps every number.
	unmappedUID, unmappedGID uint32
}

const noID = 1<<32 - 1

func openKernel() (kernel, error) {
	diag, err := openSockDiag()
	switch {
	case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE), errors.Is(err, unix.ENOMEM), errors.Is(err, unix.ENOBUFS):
		return nil, err
	case err != nil: // the kernel lacks sock_diag, or a sandbox forbids it
		return nil, fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return &linux{diag: diag, unmappedUID: unmappedID("uid"), unmappedGID: unmappedID("gid")}, nil
}

// unmappedID returns the overflow id of a kind, "uid" or "gid", or noID if the user namespace maps all ids of that kind:
// see user_namespaces(7).
func unmappedID(kind string) uint32 {
	mapping, err := os.ReadFile("/proc/self/" + kind + "_map")
	if err != nil || slices.Equal(strings.Fields(string(mapping)), []string{"0", "0", formatID(noID)}) {
		return noID
	}
	text, _ := os.ReadFile("/proc/sys/kernel/overflow" + kind)
	if id, ok := parseID(strings.TrimSpace(string(text))); ok {
		return id
	}
	return 65534 // the kernel's default
}

func (k *linux) owner(conn net.Conn) (owner account, err error) {
	socket, err := socketOf(conn)
	if err != nil {
		return account{}, err
	}
	local, isTCP := conn.LocalAddr().(*net.TCPAddr)
	remote, _ := conn.RemoteAddr().(*net.TCPAddr)
	closed := socket.Control(func(fd uintptr) {
		if isTCP {
			owner.uid, err = k.tcpOwner(fd, local, remote)
		} else {
			owner, err = k.unixOwner(fd)
		}
	})
	if closed != nil {
		return account{}, errClosed
	}
	if err == nil && owner.uid == k.unmappedUID {
		return account{}, errUnmapped
	}
	return owner, err
}

// tcpOwner returns the owner of the socket at the other end of the TCP socket fd.
func (k *linux) tcpOwner(fd uintptr, local, remote *net.TCPAddr) (uid uint32, err error) {
	other, err := k.diag.find(remote.AddrPort(), local.AddrPort())
	switch {
	case !isConnected(fd):
		// After a reset, the addresses may belong to another account's new connection, while fd still has input from
		// the old one. So this is checked after the lookup.
		return 0, errClosed
	case errors.Is(err, unix.ENOENT):
		return 0, errElsewhere
	case err != nil:
		return 0, err
	}
	// A socket that no process holds has no inode, and may be reported as root's whoever opened it. Any other uid is
	// true, unless it is what a user namespace makes of root.
	hasOwner := other.inode != 0 || other.uid != 0 && k.unmappedUID == noID
	switch other.state {
	case unix.BPF_TCP_LISTEN, unix.BPF_TCP_SYN_RECV: // the kernel answers with a listener if it finds no connection
		return 0, errNotAccepted
	case unix.BPF_TCP_ESTABLISHED:
		if !hasOwner {
			return 0, errNotAccepted
		}
		return other.uid, nil
	case unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_FIN_WAIT2:
		if hasOwner {
			return other.uid, nil
		}
	}
	return 0, errClosed
}

func isConnected(fd uintptr) bool {
	var address unix.RawSockaddrAny
	size := uint32(unix.SizeofSockaddrAny)
	_, _, errno := syscall.RawSyscall(unix.SYS_GETPEERNAME, fd, uintptr(unsafe.Pointer(&address)), uintptr(unsafe.Pointer(&size)))
	return errno == 0
}

// unixOwner returns the account and the groups that the peer of the Unix socket fd had when it connected.
func (k *linux) unixOwner(fd uintptr) (account, error) {
	peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil || peer.Uid == noID {
		return account{}, cmp.Or(os.NewSyscallError("getsockopt", err), errNoSocket)
	}
	gids := append(peerGroups(fd), peer.Gid)
	gids = slices.DeleteFunc(gids, func(gid uint32) bool { return gid == k.unmappedGID })
	return account{uid: peer.Uid, gids: gids}, nil
}

// peerGroups returns the supplementary groups of a Unix socket's peer, or none before Linux 4.13.
func peerGroups(fd uintptr) []uint32 {
	const gidBytes = 4
	for size := uint32(16 * gidBytes); ; {
		gids := make([]uint32, size/gidBytes)
		_, _, errno := syscall.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_PEERGROUPS,
			uintptr(unsafe.Pointer(&gids[0])), uintptr(unsafe.Pointer(&size)), 0)
		switch errno {
		case 0:
			return gids[:size/gidBytes]
		case unix.ERANGE: // the kernel has stored the size that it needs
		default:
			return nil
		}
	}
}
