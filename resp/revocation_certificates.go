package resp

import (
	"crypto/x509"
	"errors"
	"time"

	"holdfast/internal/trust"
)

// clientCAs are the CAs that TrustClients has last been given.
type clientCAs struct {
	roots *x509.CertPool
	since time.Time
}

// presented holds the certificates that a client has shown in its TLS handshake, and that were valid at that time.
type presented struct {
	chain []*x509.Certificate
	at    time.Time
}

// TrustClients closes the connections whose client certificate is from none of the CAs in roots. The caller's listeners
// must already verify new connections with roots.
func (s *Server) TrustClients(roots *x509.CertPool) {
	s.clientCAs.Store(&clientCAs{roots, time.Now()})
	trusted := map[string]bool{} // by certificate, because thousands of connections may share one
	closed := 0
	for _, c := range s.clients.open() {
		p := c.profile.certificates.Load()
		if p == nil || trusted[string(p.chain[0].Raw)] {
			continue
		}
		if trust.Holds(roots, p.chain, p.at) {
			trusted[string(p.chain[0].Raw)] = true
			continue
		}
		c.kill()
		closed++
	}
	if closed > 0 {
		s.log.Warn("closed the connections whose client certificate is from a removed CA", "count", closed)
	}
}

var errRemovedCA = errors.New("the CA of the client's certificate has been removed")

// noteCertificates records the verified certificates of a client for TrustClients. It fails if their CA was removed
// during the handshake, which a client can prolong.
func (c *conn) noteCertificates(chain []*x509.Certificate) error {
	now := time.Now()
	c.profile.certificates.Store(&presented{chain, now})
	cas := c.server.clientCAs.Load()
	// A listener chooses its CAs a moment before the connection begins.
	mayHaveChanged := cas != nil && c.since.Before(cas.since.Add(time.Second))
	if mayHaveChanged && !trust.Holds(cas.roots, chain, now) {
		return errRemovedCA
	}
	return nil
}
