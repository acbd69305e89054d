//go:build !linux

package lan

import "errors"

func unshareNetwork() (int, error) { return 0, errors.ErrUnsupported }
