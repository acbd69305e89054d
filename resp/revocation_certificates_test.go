package resp

import (
	"crypto/tls"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// Removing a CA closes its clients' connections, also one whose handshake has begun before and ends afterwards. Clients
// without a certificate stay, and so do all after a harmless change.
func TestRemovedCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newTLSFiles(t)
		s, l := files.serveTLSInMemory(t, DefaultConfig())
		with, without := files.handshake(t, l.dial(t), "app"), files.handshake(t, l.dial(t), "")
		time.Sleep(2 * time.Hour) // the certificate and its CA expire
		with.SetDeadline(time.Time{})
		without.SetDeadline(time.Time{})
		s.TrustClients(files.pool(t))
		with.want("+PONG\r\n", "PING")
		s.TrustClients(newTLSFiles(t).pool(t))
		without.want("+PONG\r\n", "PING")
		wantRefused(t, with)
	})
	synctest.Test(t, func(t *testing.T) {
		files := newTLSFiles(t)
		s, l := files.serveTLSInMemory(t, DefaultConfig())
		slow := l.dial(t)
		time.Sleep(time.Second)
		s.TrustClients(newTLSFiles(t).pool(t))
		time.Sleep(2 * time.Second)
		wantRefused(t, files.handshake(t, slow, "app"))
	})
}

func wantRefused(t *testing.T, c *testClient) {
	t.Helper()
	secure := c.Conn.(*tls.Conn)
	go io.WriteString(secure, command("QUIT"))
	if got, _ := io.ReadAll(secure); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}
