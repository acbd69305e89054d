// Package trust decides whether an open TLS connection may stay after the CAs have changed.
package trust

import (
	"crypto/x509"
	"time"
)

// Holds reports whether one of the CAs in roots vouches for the certificates that a peer has presented in a handshake,
// which begin with its own. began is the time of that handshake, at which their names and usages were checked.
//
// Only the removal of a CA ends the trust, so the chain may be valid either then or now. A certificate that has expired
// since is valid only then, and a CA that was renewed with the same key may be valid only now.
func Holds(roots *x509.CertPool, presented []*x509.Certificate, began time.Time) bool {
	if len(presented) == 0 {
		return false
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, intermediate := range presented[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	for _, options.CurrentTime = range []time.Time{time.Now(), began} {
		if _, err := presented[0].Verify(options); err == nil {
			return true
		}
	}
	return false
}
