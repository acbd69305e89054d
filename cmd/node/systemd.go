package main

import (
	"errors"

	"holdfast/cmd/node/internal/systemd"
)

// configError marks an error that a restart would not fix, such as an invalid setting. See exitStatus.
type configError struct{ error }

func (w configError) Unwrap() error { return w.error }

// exitStatus returns the process's exit status for err. It is 1, except for a configError under systemd: then it is 78
// (EX_CONFIG of sysexits.h), after which the packaged units do not restart the service.
func exitStatus(err error) int {
	if errors.As(err, new(configError)) && systemd.IsManager() {
		return 78
	}
	return 1
}
