package localusers

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// sockDiag looks up single TCP sockets through netlink: see sock_diag(7). A lookup is a hash probe in the kernel, whereas
// reading /proc/net/tcp takes time in proportion to all sockets of the host. It is safe for concurrent use.
type sockDiag struct {
	fd uintptr

	mu      sync.Mutex
	request diagRequest
	reply   diagReply
}

// diagID is the kernel's struct inet_diag_sockid. Ports and addresses are in network byte order.
type diagID struct {
	localPort, remotePort [2]byte
	local, remote         [16]byte
	device                uint32
	cookie                [2]uint32
}

// diagRequest is a netlink message with the kernel's struct inet_diag_req_v2.
type diagRequest struct {
	header                 unix.NlMsghdr
	family, protocol, _, _ uint8
	states                 uint32
	id                     diagID
}

// diagReply is a netlink message with the kernel's struct inet_diag_msg. The attributes that follow it are not read.
type diagReply struct {
	header unix.NlMsghdr
	head   [4]byte // the second byte is the TCP state; in an NLMSG_ERROR, all four are the negated errno
	_      diagID
	_      [3]uint32
	uid    uint32
	inode  uint32
}

// tcpSocket is what the kernel reports about a TCP socket.
type tcpSocket struct {
	state      uint8
	uid, inode uint32
}

func openSockDiag() (*sockDiag, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, os.NewSyscallError("open netlink socket", err)
	}
	// A socket that is connected to the kernel accepts messages from nobody else.
	if err := unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("connect netlink socket", err)
	}
	d := &sockDiag{fd: uintptr(fd)}
	runtime.AddCleanup(d, func(fd int) { unix.Close(fd) }, fd)
	return d, nil
}

// find returns the TCP socket that is connected from local to remote, or else a listener at local. If there is neither,
// the error is ENOENT.
func (d *sockDiag) find(local, remote netip.AddrPort) (tcpSocket, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.request = newDiagRequest(d.request.header.Seq+1, local, remote)
	size, err := d.exchange()
	switch {
	case err != nil:
		return tcpSocket{}, os.NewSyscallError("sock_diag", err)
	case d.reply.header.Type == unix.NLMSG_ERROR:
		return tcpSocket{}, os.NewSyscallError("sock_diag", syscall.Errno(-int32(binary.NativeEndian.Uint32(d.reply.head[:]))))
	case d.reply.header.Type != unix.SOCK_DIAG_BY_FAMILY || size < unsafe.Sizeof(d.reply):
		return tcpSocket{}, errors.New("sock_diag: unexpected reply")
	}
	return tcpSocket{state: d.reply.head[1], uid: d.reply.uid, inode: d.reply.inode}, nil
}

func newDiagRequest(sequence uint32, local, remote netip.AddrPort) diagRequest {
	const (
		anyCookie = ^uint32(0)
		// The loopback device always has this index. Naming it also finds a socket that is bound to it.
		loopback = 1
	)
	r := diagRequest{family: unix.AF_INET6, protocol: unix.IPPROTO_TCP, states: ^uint32(0)}
	r.header = unix.NlMsghdr{Len: uint32(unsafe.Sizeof(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST, Seq: sequence}
	r.id = diagID{local: local.Addr().As16(), remote: remote.Addr().As16(), device: loopback, cookie: [2]uint32{anyCookie, anyCookie}}
	binary.BigEndian.PutUint16(r.id.localPort[:], local.Port())
	binary.BigEndian.PutUint16(r.id.remotePort[:], remote.Port())
	if local.Addr().Unmap().Is4() { // this also finds an IPv6 socket with IPv4-mapped addresses
		r.family = unix.AF_INET
		r.id.local, r.id.remote = leadingIPv4(r.id.local), leadingIPv4(r.id.remote)
	}
	return r
}

// leadingIPv4 moves the IPv4 address in an IPv4-mapped address to the front.
func leadingIPv4(mapped [16]byte) (address [16]byte) {
	copy(address[:], mapped[12:])
	return address
}

// exchange sends d.request, reads its answer into d.reply, and returns the size read. The kernel answers before the
// send returns, so neither call blocks. They are raw system calls, which spare the runtime a wakeup of its monitor
// thread for each connection.
func (d *sockDiag) exchange() (size uintptr, err error) {
	_, _, errno := syscall.RawSyscall6(unix.SYS_SENDTO, d.fd, uintptr(unsafe.Pointer(&d.request)), unsafe.Sizeof(d.request), 0, 0, 0)
	for errno == 0 {
		size, _, errno = syscall.RawSyscall6(unix.SYS_RECVFROM, d.fd, uintptr(unsafe.Pointer(&d.reply)), unsafe.Sizeof(d.reply), 0, 0, 0)
		if errno == 0 && d.reply.header.Seq == d.request.header.Seq {
			return size, nil
		}
	}
	return 0, errno
}
