package main

import (
	"errors"

	"holdfast/cmd/node/internal/systemd"
)

// wrongSetting is an error that no restart mends.
type wrongSetting struct{ error }

func (w wrongSetting) Unwrap() error { return w.error }

// exitStatus is 1, except for a wrong setting under systemd: the units do not restart after EX_CONFIG of sysexits.h.
func exitStatus(err error) int {
	if errors.As(err, new(wrongSetting)) && systemd.IsManager() {
		return 78
	}
	return 1
}
