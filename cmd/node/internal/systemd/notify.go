// Package systemd talks to the service manager: it reports a start, and keeps an agent's sockets in the file descriptor store
// while the agent restarts. See sd_notify(3) and https://systemd.io/FILE_DESCRIPTOR_STORE. Without systemd it keeps nothing.
package systemd

import (
	"cmp"
	"net"
	"os"
	"syscall"
	"time"
)

// NotifySocket names the manager's socket in the environment of a service with Type=notify.
const NotifySocket = "NOTIFY_SOCKET"

// IsManager reports whether systemd has started this process and listens to it.
func IsManager() bool { return os.Getenv(NotifySocket) != "" }

// Ready tells systemd that the process listens. It does not wait for a quorum, which the first node of a cluster could
// not reach while `systemctl start` blocks its operator.
func Ready() error { return notify("READY=1", nil) }

// keep adds a copy of a descriptor to the store. systemd closes it instead if the unit lacks FileDescriptorStoreMax.
func keep(name string, fd int) error {
	return notify("FDSTORE=1\nFDNAME="+name, syscall.UnixRights(fd))
}

func remove(name string) error { return notify("FDSTOREREMOVE=1\nFDNAME="+name, nil) }

// notify stands in for SdNotify of go-systemd, which cannot send descriptors.
func notify(message string, rights []byte) error {
	if !IsManager() {
		return nil
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: os.Getenv(NotifySocket)}) // net reads a leading @ as systemd does
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(5 * time.Second))
	raw, err := c.SyscallConn() // WriteMsgUnix refuses a connected datagram socket
	if err != nil {
		return err
	}
	timeout := raw.Write(func(fd uintptr) (done bool) {
		err = syscall.Sendmsg(int(fd), []byte(message), rights, nil, 0)
		return err != syscall.EAGAIN
	})
	return cmp.Or(timeout, err)
}

// descriptor returns the number of a socket, or -1 if it is closed. Unlike os.File.Fd, it never makes the socket block.
func descriptor(socket any) int {
	number := -1
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err == nil {
		raw.Control(func(fd uintptr) { number = int(fd) })
	}
	return number
}
