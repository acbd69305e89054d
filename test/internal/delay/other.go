//go:build !linux

package delay

import (
	"errors"
	"fmt"
	"net"
	"time"
)

var errNeedsLinux = fmt.Errorf("delays need Linux: %w", errors.ErrUnsupported)

// Timer exists only on Linux.
type Timer struct{}

func NewTimer() (*Timer, error)            { return nil, errNeedsLinux }
func (*Timer) SleepUntil(time.Time) error  { return errNeedsLinux }
func (*Timer) Close()                      {}
func OpenedBy(net.Conn, int) (bool, error) { return false, errNeedsLinux }

// Prioritize works only on Linux.
func Prioritize() (restore func(), err error) { return func() {}, errNeedsLinux }

// Disk exists only on Linux.
type Disk struct{}

func OpenDisk(time.Duration, func() error) (*Disk, error) { return nil, errNeedsLinux }
func (*Disk) Close()                                      {}
func (*Disk) SetHung(bool)                                {}
func (*Disk) SetDelay(time.Duration)                      {}
