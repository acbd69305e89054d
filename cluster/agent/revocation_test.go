package agent

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/harness"
)

func newCA(t *testing.T) (*harness.CA, []byte) {
	ca, err := harness.NewCA(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	return ca, pem
}

// An agent keeps its connections when a CA is added, and has left a node three seconds after the node's CA was removed.
func TestRemovedCA(t *testing.T) { synctest.Test(t, testRemovedCA) }

func testRemovedCA(t *testing.T) {
	ca, old := newCA(t)
	_, other := newCA(t)
	cert, key, _ := ca.Issue(filepath.Join(t.TempDir(), "node"), "n1", time.Hour)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	var roots atomic.Pointer[x509.CertPool]
	install := func(cas ...[]byte) {
		pool := x509.NewCertPool()
		for _, pem := range cas {
			pool.AppendCertsFromPEM(pem)
		}
		roots.Store(pool)
	}
	install(old)
	var dials, requests atomic.Int32
	a, err := Open(Config{Nodes: []string{"n1:1"}, Password: func() (string, error) { return "", nil },
		Timeout: time.Second, MaxBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler),
		TLS: func(string) *tls.Config { return &tls.Config{RootCAs: roots.Load(), ServerName: "n1"} },
		Dial: func(string, time.Duration) (net.Conn, error) {
			dials.Add(1)
			here, there := net.Pipe()
			go serveConn(tls.Server(there, &tls.Config{Certificates: []tls.Certificate{pair}}), func(string, string) string {
				requests.Add(1)
				return opened()
			})
			return here, nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	time.Sleep(time.Minute)
	before := dials.Load()
	install(other, old)
	time.Sleep(time.Minute)
	if _, err := a.ask(t.Context(), "CALL", nil); err != nil || dials.Load() != before {
		t.Errorf("after a CA was added: got %v, and %d new connections", err, dials.Load()-before)
	}
	install(other)
	time.Sleep(3 * time.Second)
	before = requests.Load()
	if _, err := a.ask(t.Context(), "CALL", nil); err == nil || requests.Load() != before || a.Health().HasNode {
		t.Errorf("after the CA was removed: got %v, and the node has %d new requests", err, requests.Load()-before)
	}
}
