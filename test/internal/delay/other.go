//go:build !linux

package delay

import (
	"errors"
	"fmt"
	"net"
	"time"
)

var errNeedsLinux = fmt.Errorf("delayed connections need Linux: %w", errors.ErrUnsupported)

// Timer exists only on Linux.
type Timer struct{}

func NewTimer() (*Timer, error)            { return nil, errNeedsLinux }
func (*Timer) SleepUntil(time.Time) error  { return errNeedsLinux }
func (*Timer) Close()                      {}
func OpenedBy(net.Conn, int) (bool, error) { return false, errNeedsLinux }
