package certs

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cmd/node/internal/pemfile"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// issue makes an authority, and a certificate for the given name.
func issue(t *testing.T, name string) (*harness.CA, Files) {
	t.Helper()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), name, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca, Files{Cert: cert, Key: key}
}

// echo accepts connections and sends back each line, until the test ends.
func echo(t *testing.T, l net.Listener) {
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer nc.Close()
				in := bufio.NewReader(nc)
				for {
					line, err := in.ReadString('\n')
					if err != nil {
						return
					}
					io.WriteString(nc, line)
				}
			}()
		}
	}()
}

func wantEcho(t *testing.T, nc net.Conn, lines ...string) {
	t.Helper()
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	in := bufio.NewReader(nc)
	for _, line := range lines {
		io.WriteString(nc, line)
		if got, err := in.ReadString('\n'); got != line {
			t.Errorf("got %q, %v, want %q", got, err, line)
		}
	}
}

// One port takes clients with and without TLS. A handshake that does not go on holds up nobody, and
// is given up.
func TestEitherKind(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel()
	ca, files := issue(t, "node")
	current, err := files.Open(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	roots, err := pemfile.Pool(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l = Port{TLS: current.Select(Configs.ForClients), SelfMade: new(tls.Config)}.Wrap(l)
	echo(t, l)
	address := l.Addr().String()
	dial := func() net.Conn {
		nc, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		return nc
	}
	stuck := dial()
	io.WriteString(stuck, "\x16\x03")
	wantEcho(t, dial(), "x\n", "\n", strings.Repeat("plain", 1000)+"\n")
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		secure := tls.Client(dial(), &tls.Config{RootCAs: roots, ServerName: "node", MinVersion: version, MaxVersion: version})
		wantEcho(t, secure, "x\n", "\n", strings.Repeat("secure", 10000)+"\n")
	}
	old := tls.Client(dial(), &tls.Config{RootCAs: roots, ServerName: "node", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11})
	if err := old.Handshake(); err == nil {
		t.Error("TLS 1.1 is possible")
	}
	stuck.SetDeadline(time.Now().Add(wait.Timeout))
	if _, err := io.Copy(io.Discard, stuck); err != nil && strings.Contains(err.Error(), "timeout") {
		t.Error("a handshake that does not go on is not given up")
	}
}

// safeBuffer can be written and read at the same time.
type safeBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = append(b.text, p...)
	return len(p), nil
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.text)
}

// The log tells in time that a certificate expires, and when it has.
func TestExpiryWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log safeBuffer
		ctx, cancel := context.WithCancel(t.Context())
		var end atomic.Pointer[time.Time]
		in := func(d time.Duration) {
			t := time.Now().Add(d)
			end.Store(&t)
		}
		in(40*24*time.Hour + time.Hour)
		go WarnOfExpiry(ctx, slog.New(slog.NewTextHandler(&log, nil)), "node.crt", func() time.Time { return *end.Load() })
		want := func(soon, expired int) {
			t.Helper()
			synctest.Wait()
			if a, b := strings.Count(log.String(), "expires soon"), strings.Count(log.String(), "has expired"); a != soon || b != expired {
				t.Errorf("%d and %d lines, want %d and %d:\n%s", a, b, soon, expired, &log)
			}
		}
		time.Sleep(10 * 24 * time.Hour)
		want(0, 0)
		time.Sleep(24 * time.Hour)
		want(1, 0)
		time.Sleep(29 * 24 * time.Hour)
		want(30, 0)
		time.Sleep(time.Hour) // the moment at which it expires
		want(30, 1)
		time.Sleep(24 * time.Hour)
		want(30, 2)
		in(365 * 24 * time.Hour) // it is replaced
		time.Sleep(48 * time.Hour)
		want(30, 2)
		cancel()
	})
}
