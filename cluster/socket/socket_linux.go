package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxTransfer is the most bytes that one system call copies. It is bounded because the garbage collector has to wait
// for a raw system call.
const maxTransfer = 64 << 10

type conn struct {
	*net.TCPConn
	in, out  transfer
	writeNow func(fd uintptr) (done bool) // callback for TryWrite: writes like out.call, but does not wait for a full socket
}

// transfer is the state of one Read or Write. It is part of the connection, so that neither has to allocate.
type transfer struct {
	mu   sync.Mutex
	wait func(call func(fd uintptr) (done bool)) error // RawConn.Read or Write: repeats call whenever the socket is ready, until done
	call func(fd uintptr) (done bool)
	data []byte // the buffer to read into, or the bytes that remain to be written
	n    int    // number of bytes read or written so far
	err  syscall.Errno
}

func wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{TCPConn: tcp}
	w.in.wait, w.out.wait = raw.Read, raw.Write
	w.in.call = func(fd uintptr) bool { return w.in.try(unix.SYS_RECVFROM, fd) }
	w.out.call = func(fd uintptr) bool {
		for len(w.out.data) > 0 && w.out.err == 0 {
			if !w.out.try(unix.SYS_SENDTO, fd) {
				return false
			}
		}
		return true
	}
	w.writeNow = func(fd uintptr) bool { w.out.call(fd); return true }
	return w
}

// try makes the system call with the given number, and returns false if the socket is not ready. The call is recvfrom
// or sendto, because these skip the work that read(2) and write(2) do for files.
func (t *transfer) try(number, fd uintptr) bool {
	for {
		n, _, err := syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&t.data[0])), uintptr(min(len(t.data), maxTransfer)), 0, 0, 0)
		switch err {
		case 0:
			t.n += int(n)
			t.data = t.data[n:]
			return true
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.err = err
			return true
		}
	}
}

func (c *conn) run(name string, t *transfer, call func(fd uintptr) bool, data []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data, t.n, t.err = data, 0, 0
	err := t.wait(call)
	t.data = nil
	if err == nil && t.err != 0 {
		err = &net.OpError{Op: name, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(name, t.err)}
	}
	if err != nil {
		if failed := (*net.OpError)(nil); errors.As(err, &failed) {
			failed.Op = name // report "read" or "write" instead of syscall.RawConn's own operation names
		}
	}
	return t.n, err
}

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := c.run("read", &c.in, c.in.call, b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) { return c.run("write", &c.out, c.out.call, b) }

func (c *conn) tryWrite(b []byte) (int, error) { return c.run("write", &c.out, c.writeNow, b) }
