//go:build !linux

package localusers

import (
	"errors"
	"fmt"
	"runtime"
)

func openKernel() (kernel, error) {
	return nil, fmt.Errorf("look up the owner of a socket on %s: %w", runtime.GOOS, errors.ErrUnsupported)
}
