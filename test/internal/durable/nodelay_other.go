//go:build !linux

package durable

import "errors"

func setNoDelay(int) error { return errors.ErrUnsupported }
