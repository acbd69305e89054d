package seccomp

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Call is an intercepted system call, which waits for Resume or Answer. It has the layout of seccomp_notif.
type Call struct {
	id     uint64
	Thread uint32
	_      uint32
	Number int32
	_      [12]byte
	Args   [6]uint64
}

// response is seccomp_notif_resp.
type response struct {
	id    uint64
	_     int64
	errno int32 // negated
	flags uint32
}

// Scope says whose system calls Intercept holds. It always includes future children.
type Scope uintptr

const (
	Thread  Scope = 0
	Process Scope = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
)

// Intercept makes the system calls with the given numbers wait for the owner of the listener. Other system calls and signals do
// not stop a process, as they can under ptrace. The goroutine must be locked to its thread.
func Intercept(scope Scope, numbers ...uint32) (listener *os.File, err error) {
	err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // in place of root
	if err != nil {
		return nil, err
	}
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // loads the number of the call
	for i, number := range numbers {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: number, Jt: uint8(len(numbers) - i)})
	}
	filter = append(filter,
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Without the second flag, a signal would restart the call and its delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags|uintptr(scope), uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, errno
	}
	err = unix.SetNonblock(int(fd), true) // so that the runtime polls it
	if err != nil {
		unix.Close(int(fd))
		return nil, err
	}
	return os.NewFile(fd, "seccomp"), nil
}

// Unavailable reports whether an error of Intercept means an old kernel, or a container that has a listener of its own.
func Unavailable(err error) bool { return errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EBUSY) }

// Next waits for an intercepted call, or until the listener is closed.
func Next(listener *os.File) (call Call, err error) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return call, err
	}
	err = raw.Read(func(fd uintptr) bool {
		for hasCall(fd) { // the ioctl ignores O_NONBLOCK, and fails if a signal has withdrawn the call
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
			if errno == 0 {
				return true
			}
		}
		return false
	})
	return call, err
}

func hasCall(listener uintptr) bool {
	polled := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
	for {
		_, err := unix.Poll(polled, 0)
		interrupted := err == unix.EINTR || polled[0].Revents&unix.POLLERR != 0
		if !interrupted {
			return polled[0].Revents&unix.POLLIN != 0
		}
	}
}

// Resume lets the kernel run an intercepted call.
func Resume(listener *os.File, call Call) {
	respond(listener, response{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE})
}

// Answer ends an intercepted call without running it. The call fails with errno, or succeeds if that is 0.
func Answer(listener *os.File, call Call, errno unix.Errno) {
	respond(listener, response{id: call.id, errno: -int32(errno)})
}

// respond does nothing if the call's process has ended or the listener is closed.
func respond(listener *os.File, r response) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return
	}
	raw.Control(func(fd uintptr) {
		errno := unix.EINTR
		for errno == unix.EINTR {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
		}
	})
}
