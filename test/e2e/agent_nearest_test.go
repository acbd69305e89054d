package e2e

import (
	"io"
	"net"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

// startDelayingProxy returns the address of a proxy that holds up whatever a server sends.
func startDelayingProxy(t *testing.T, server string, delay time.Duration) string {
	l, err := harness.Listen(func(client net.Conn) {
		upstream, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		go func() {
			io.Copy(upstream, client)
			upstream.Close()
		}()
		io.Copy(delayedWriter{client, delay}, upstream)
	})
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

type delayedWriter struct {
	to    io.Writer
	delay time.Duration
}

func (w delayedWriter) Write(p []byte) (int, error) {
	time.Sleep(w.delay) // wall time: it is the distance, and a longer one changes nothing
	return w.to.Write(p)
}
