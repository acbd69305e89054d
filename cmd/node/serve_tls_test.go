package main

import (
	"bufio"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// issue makes an authority, and a certificate for the given name.
func issue(t *testing.T, name string) (*harness.CA, certs.Files) {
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
	return ca, certs.Files{Cert: cert, Key: key}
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

// Client certificates keep nobody out of a port that also takes plaintext.
func TestCertificatesBesidePlaintextWarn(t *testing.T) {
	ca, files := issue(t, "node")
	for tlsListen, want := range map[string]bool{"": true, ":6379": false} {
		var log strings.Builder
		s := settings{Listen: ":6379", TLSListen: tlsListen, TLSCert: files.Cert, TLSKey: files.Key, TLSCA: ca.File}
		_, err := s.certificates(slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || strings.Contains(log.String(), "need no certificate") != want {
			t.Errorf("tls-listen %q: %v, and the log is %q", tlsListen, err, log.String())
		}
	}
}

// With --tls-listen, one port takes only TLS, and the other only clients without it.
func TestSeparatePorts(t *testing.T) {
	ca, files := issue(t, "node")
	s := settings{Listen: "127.0.0.1:0", TLSListen: "localhost:0", TLSCert: files.Cert, TLSKey: files.Key}
	current, err := s.certificates(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ports, err := s.listen(current, slog.New(slog.DiscardHandler))
	if err != nil || len(ports.clients) < 2 {
		t.Fatalf("listens at %v, %v", ports.clients, err)
	}
	roots, err := pemfile.Pool(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	port := func(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }
	for _, l := range ports.clients { // also at ::1
		echo(t, l)
		nc, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		isTLS := port(l) == port(ports.clients[1])
		if isTLS {
			nc = tls.Client(nc, &tls.Config{RootCAs: roots, ServerName: "node"})
		}
		wantEcho(t, nc, "x\n")
		other, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		other.SetDeadline(time.Now().Add(300 * time.Millisecond)) // wall time: each kind waits for more from the other, so the deadline is meant to pass
		if !isTLS {
			if err := tls.Client(other, &tls.Config{RootCAs: roots, ServerName: "node"}).Handshake(); err == nil {
				t.Error("the port without TLS takes it")
			}
			continue
		}
		io.WriteString(other, "x\n")
		if got, _ := io.ReadAll(other); len(got) > 0 {
			t.Errorf("the port for TLS answers %q without it", got)
		}
	}
}
