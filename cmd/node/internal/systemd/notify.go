// Package systemd talks to the service manager: it reports a start, and keeps an agent's sockets in the file descriptor
// store while the agent restarts. See sd_notify(3) and https://systemd.io/FILE_DESCRIPTOR_STORE. Without systemd, no
// socket survives a restart.
package systemd

import (
	"cmp"
	"net"
	"os"
	"syscall"
	"time"
)

// NotifySocket is the environment variable that has the address of systemd's socket, in a service with Type=notify.
const NotifySocket = "NOTIFY_SOCKET"

// IsManager reports whether systemd has started this process and accepts its notifications.
func IsManager() bool { return os.Getenv(NotifySocket) != "" }

// Ready tells systemd that the process has started and listens at its ports. Callers do not wait for a quorum first,
// because the first node of a cluster could not get one while `systemctl start` blocks its operator.
func Ready() error { return notify("READY=1", nil) }

// keep adds a duplicate of fd to systemd's file descriptor store under name. If the unit lacks FileDescriptorStoreMax,
// systemd closes the duplicate instead.
func keep(name string, fd int) error {
	return notify("FDSTORE=1\nFDNAME="+name, syscall.UnixRights(fd))
}

func remove(name string) error { return notify("FDSTOREREMOVE=1\nFDNAME="+name, nil) }

// notify sends an sd_notify message, with the descriptors encoded in rights, and does nothing without systemd. It
// replaces SdNotify of go-systemd, which cannot send descriptors.
func notify(message string, rights []byte) error {
	if !IsManager() {
		return nil
	}
	// Like systemd, package net takes a leading @ for an abstract socket.
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: os.Getenv(NotifySocket)})
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(5 * time.Second))
	raw, err := c.SyscallConn() // use raw sendmsg, because WriteMsgUnix refuses a connected datagram socket
	if err != nil {
		return err
	}
	timeout := raw.Write(func(fd uintptr) (done bool) {
		err = syscall.Sendmsg(int(fd), []byte(message), rights, nil, 0)
		return err != syscall.EAGAIN
	})
	return cmp.Or(timeout, err)
}

// descriptor returns the file descriptor of a socket or file, or -1 if it is closed. Unlike os.File.Fd, it never
// switches the socket to blocking mode.
func descriptor(socket any) int {
	number := -1
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err == nil {
		raw.Control(func(fd uintptr) { number = int(fd) })
	}
	return number
}
