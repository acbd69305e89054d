//go:build !linux || !amd64

package proc

import "errors"

func keepAddressSpace() error { return errors.ErrUnsupported }
