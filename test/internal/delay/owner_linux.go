package delay

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// OpenedBy reports whether a process of the same user holds the other end of an IPv4 connection on loopback. With it, one
// address can be near for one process and far for all others.
func OpenedBy(accepted net.Conn, pid int) (bool, error) {
	inode, err := inodeOf(accepted.RemoteAddr().(*net.TCPAddr), accepted.LocalAddr().(*net.TCPAddr))
	if err != nil {
		return false, fmt.Errorf("find the socket of %s: %w", accepted.RemoteAddr(), err)
	}
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	socket := fmt.Sprintf("socket:[%d]", inode)
	return slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file) // the process may have closed the file meanwhile
		return target == socket
	}), err
}

// socketID, diagRequest and diagReply are inet_diag_sockid, inet_diag_req_v2 and inet_diag_msg of sock_diag(7), the latter
// two with their netlink headers.
type (
	socketID struct {
		SourcePort, DestinationPort [2]byte // big-endian
		Source, Destination         [16]byte
		Interface                   uint32
		Cookie                      [2]uint32
	}
	diagRequest struct {
		Header                 unix.NlMsghdr
		Family, Protocol, _, _ uint8
		States                 uint32
		ID                     socketID
	}
	diagReply struct {
		Header unix.NlMsghdr
		_      [4]uint8
		_      socketID
		_      [4]uint32
		Inode  uint32
	}
)

// inodeOf asks the kernel for one socket. /proc/net/tcp has the same number, but lists every socket of the machine, which
// would add milliseconds to a connection's first round trip.
func inodeOf(source, destination *net.TCPAddr) (uint32, error) {
	const all = ^uint32(0)
	request := diagRequest{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: all, ID: socketID{Cookie: [2]uint32{all, all}}}
	request.Header = unix.NlMsghdr{Len: uint32(binary.Size(request)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(request.ID.SourcePort[:], uint16(source.Port))
	binary.BigEndian.PutUint16(request.ID.DestinationPort[:], uint16(destination.Port))
	copy(request.ID.Source[:], source.IP.To4())
	copy(request.ID.Destination[:], destination.IP.To4())

	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, err
	}
	kernel := os.NewFile(uintptr(fd), "sock_diag")
	defer kernel.Close()
	err = binary.Write(kernel, binary.NativeEndian, request)
	if err != nil {
		return 0, err
	}
	var reply diagReply
	err = binary.Read(kernel, binary.NativeEndian, &reply) // an error message quotes the request, so it is long enough too
	if err == nil && reply.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		err = os.ErrNotExist
	}
	return reply.Inode, err
}
