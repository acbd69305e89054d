//go:build !linux

package proc

func SetTimerSlack() {}
