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

// maxTransfer is how many bytes one system call copies. The garbage collector has to wait for it.
const maxTransfer = 64 << 10

type conn struct {
	*net.TCPConn
	in, out  transfer
	writeNow func(fd uintptr) (done bool) // like out.call, but done when the socket is full
}

// transfer is a Read or a Write. It is part of the connection, so that none needs new memory.
type transfer struct {
	mu   sync.Mutex
	wait func(call func(fd uintptr) (done bool)) error // repeats call when the socket is ready, until it is done
	call func(fd uintptr) (done bool)
	data []byte // to read into, or still to write
	n    int    // how many bytes were read or written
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

// try makes one system call: recvfrom or sendto. They skip what read and write do for files. It returns false if the
// socket is not ready.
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
			failed.Op = name // syscall.RawConn has names of its own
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
