package harness

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
)

// Relay forwards connections and records their bytes, as an eavesdropper on a network would.
type Relay struct {
	Addr string // where clients connect

	mu       sync.Mutex
	recorded bytes.Buffer
}

// StartRelay starts a Relay to an address, which ends with the test.
func StartRelay(t testing.TB, to string) *Relay {
	r := new(Relay)
	l, err := Listen(func(client net.Conn) {
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		go func() {
			io.Copy(server, io.TeeReader(client, r))
			server.Close()
		}()
		io.Copy(client, io.TeeReader(server, r))
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	r.Addr = l.Addr().String()
	return r
}

// Write adds to the recording.
func (r *Relay) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.recorded.Write(p)
}

// Take returns what has passed in both directions since the last call.
func (r *Relay) Take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.recorded.Reset()
	return r.recorded.String()
}
