//go:build !linux

package main

import "errors"

func unshareNetwork() (int, error) { return 0, errors.ErrUnsupported }
