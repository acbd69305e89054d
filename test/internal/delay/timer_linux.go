package delay

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Timer sleeps on a timerfd. An idle Go program waits for its own timers in epoll_wait, which counts whole milliseconds, so
// time.Sleep would double a delay of 0.5 ms. A Timer is for one goroutine.
type Timer struct {
	fd   int // of file; File.Fd might take it out of the runtime's poller
	file *os.File
}

// NewTimer returns a timer, which has to be closed.
func NewTimer() (*Timer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a timer: %w", err)
	}
	return &Timer{fd: fd, file: os.NewFile(uintptr(fd), "timer")}, nil
}

// SleepUntil returns at a moment, or at once if that has passed.
func (t *Timer) SleepUntil(moment time.Time) error {
	left := time.Until(moment)
	if left <= 0 {
		return nil
	}
	err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(left.Nanoseconds())}, nil)
	if err != nil {
		return fmt.Errorf("set a timer: %w", err)
	}
	var expirations [8]byte
	_, err = t.file.Read(expirations[:])
	return err
}

// Close releases the timer.
func (t *Timer) Close() { t.file.Close() }
