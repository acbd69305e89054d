package delay

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notification and response are seccomp_notif and seccomp_notif_resp of seccomp_unotify(2).
type (
	notification struct {
		id uint64
		_  [72]byte
	}
	response struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// interceptSyncs makes each sync of the calling thread and its future children wait for resumeCall. Other system calls and
// signals do not stop a process, as they can under ptrace.
func interceptSyncs() (listener *os.File, err error) {
	err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // in place of root
	if err != nil {
		return nil, err
	}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Without the second flag, a signal would restart the call and its delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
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

// nextCall waits for an intercepted call, or until the listener is closed.
func nextCall(listener *os.File) (id uint64, err error) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return 0, err
	}
	var call notification
	err = raw.Read(func(fd uintptr) bool {
		for hasCall(fd) { // the ioctl ignores O_NONBLOCK, and fails if a signal has withdrawn the call
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
			if errno == 0 {
				return true
			}
		}
		return false
	})
	return call.id, err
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

// resumeCall lets the kernel run an intercepted call, unless its process has ended or the listener is closed.
func resumeCall(listener *os.File, id uint64) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return
	}
	resume := response{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	raw.Control(func(fd uintptr) {
		errno := unix.EINTR
		for errno == unix.EINTR {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&resume)))
		}
	})
}
