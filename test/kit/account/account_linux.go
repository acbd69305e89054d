package account

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Account is an identity that need not be in the host's database.
type Account struct {
	ID      uint32   // the uid, and the gid of the primary group
	Groups  []uint32 // the supplementary groups
	Network *os.File // the network namespace to enter; nil for the test's own
}

// ID returns the account with this uid and gid.
func ID(id int) Account { return Account{ID: uint32(id)} }

// SkipUnlessRoot skips a test that acts as other accounts. Unlike need.Root, it does not fail `make test`.
func SkipUnlessRoot(t testing.TB) {
	if os.Geteuid() != 0 {
		t.Skip("only root can act as other accounts")
	}
}

// Run calls do on a thread that has become the account. The sockets and files that do opens belong to the account, and
// stay usable afterwards. Goroutines that it starts run as root.
func Run(a Account, do func() error) error {
	result := make(chan error)
	go a.run(do, result)
	return <-result
}

func (a Account) run(do func() error, result chan<- error) {
	runtime.LockOSThread() // the thread ends with this goroutine
	if unix.Gettid() == unix.Getpid() {
		// The first thread would live on, and stands for the process in /proc.
		defer runtime.UnlockOSThread()
		result <- Run(a, do)
		return
	}
	if err := a.become(); err != nil {
		result <- fmt.Errorf("become uid %d: %w", a.ID, err)
		return
	}
	result <- do()
}

// become changes the calling thread alone, whereas syscall.Setuid and its like change all threads.
func (a Account) become() error {
	if a.Network != nil {
		if err := unix.Setns(int(a.Network.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
	}
	id := uintptr(a.ID)
	_, _, errno := syscall.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(a.Groups)), uintptr(unsafe.Pointer(unsafe.SliceData(a.Groups))), 0)
	if errno == 0 {
		_, _, errno = syscall.RawSyscall(unix.SYS_SETRESGID, id, id, id)
	}
	if errno == 0 {
		_, _, errno = syscall.RawSyscall(unix.SYS_SETRESUID, id, id, id)
	}
	if errno != 0 {
		return errno
	}
	return nil
}
