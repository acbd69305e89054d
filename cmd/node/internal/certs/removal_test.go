package certs

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cmd/node/internal/pemfile"
)

// A node notices within two seconds that a CA has left the file, although no client connects. A renewal of its own
// certificate changes nothing.
func TestRemovalIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, files := issue(t, "node")
		other, _ := issue(t, "other")
		files.CA, files.Clients = ca.File, tls.RequireAndVerifyClientCert
		get, _, err := reloaded(slog.New(slog.DiscardHandler), files.files(), files.load)
		if err != nil {
			t.Fatal(err)
		}
		var changes atomic.Int32
		go Source(get).WatchClientCAs(t.Context(), func(*x509.CertPool) { changes.Add(1) })
		chain, _ := pemfile.Bundle(files.Cert)
		request, done := Source(get).WhileTrusted(t.Context(), tls.ConnectionState{PeerCertificates: chain})
		defer done()

		if _, _, err := ca.Issue(files.Cert[:len(files.Cert)-len(".crt")], "node", time.Hour); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10*time.Second + time.Millisecond)
		if changes.Load() != 1 || request.Err() != nil {
			t.Errorf("after a renewal there are %d changes, and the request has %v", changes.Load(), request.Err())
		}
		if err := os.Rename(other.File, files.CA); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if changes.Load() != 2 || request.Err() == nil {
			t.Errorf("after the removal there are %d changes, and the request has %v", changes.Load(), request.Err())
		}
	})
}
