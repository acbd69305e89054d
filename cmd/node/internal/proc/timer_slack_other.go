//go:build !linux

package proc

// SetTimerSlack does nothing on this system, because only Linux has timer slack.
func SetTimerSlack() {}
