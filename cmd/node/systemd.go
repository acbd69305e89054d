package main

import (
	"errors"
	"net"
	"os"
	"time"
)

// notifySocket names the socket of sd_notify(3) in the environment of a service with Type=notify.
const notifySocket = "NOTIFY_SOCKET"

// notifyReady tells systemd that the process listens. It does not wait for a quorum, which the first node of a cluster could
// not reach while `systemctl start` blocks its operator.
func notifyReady() error {
	address := os.Getenv(notifySocket)
	if address == "" {
		return nil
	}
	c, err := net.Dial("unixgram", address) // net reads a leading @ as systemd does
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(5 * time.Second))
	_, err = c.Write([]byte("READY=1"))
	return err
}

// wrongSetting is an error that no restart mends.
type wrongSetting struct{ error }

func (w wrongSetting) Unwrap() error { return w.error }

// exitStatus is 1, except for a wrong setting under systemd: the units do not restart after EX_CONFIG of sysexits.h.
func exitStatus(err error) int {
	if errors.As(err, new(wrongSetting)) && os.Getenv(notifySocket) != "" {
		return 78
	}
	return 1
}
