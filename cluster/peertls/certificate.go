package peertls

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"
)

// Files names the PEM files of the operator's certificates for connections between nodes.
type Files struct {
	Certificate string // path of this node's certificate, followed by any intermediate certificates
	Key         string
	CA          string // path of one or more CA certificates; while a CA is being replaced, the old and the new one

	// Name must be among the DNS names in every node's certificate. If it is "", any certificate signed by the CA is
	// accepted.
	Name string
}

// FromFiles loads credentials from the operator's certificate, key and CA files. It fails if the other nodes would
// refuse the certificate.
func FromFiles(f Files) (*Credentials, error) {
	certificate, err := tls.LoadX509KeyPair(f.Certificate, f.Key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", f.Certificate, f.Key, err)
	}
	pem, err := os.ReadFile(f.CA)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: contains no certificate", f.CA)
	}
	return f.Credentials(certificate, roots)
}

// Credentials is like FromFiles, for a caller that has already loaded the certificate and the CAs.
func (f Files) Credentials(certificate tls.Certificate, roots *x509.CertPool) (_ *Credentials, err error) {
	// verify returns the valid certificate chains from a node's certificate to a CA.
	verify := func(peer []*x509.Certificate, at time.Time) ([][]*x509.Certificate, error) {
		options := x509.VerifyOptions{
			Roots: roots, Intermediates: x509.NewCertPool(), DNSName: f.Name, CurrentTime: at,
			KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}, // a node acts as both TLS client and server
		}
		for _, between := range peer[1:] {
			options.Intermediates.AddCert(between)
		}
		return peer[0].Verify(options)
	}
	// Verify this node's own certificate too, so that the node itself reports a certificate that its peers would
	// refuse.
	own := make([]*x509.Certificate, len(certificate.Certificate))
	for i, der := range certificate.Certificate {
		own[i], err = x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
	}
	chains, err := verify(own, time.Now())
	if err != nil {
		return nil, fmt.Errorf("the other nodes would refuse %s: %w", f.Certificate, err)
	}
	return &Credentials{Expires: expiry(chains), certificate: certificate, accepts: func(peer []*x509.Certificate, at time.Time) error {
		_, err := verify(peer, at)
		return err
	}}, nil
}

// expiry returns when the last of several certificate chains expires. A chain expires with the earliest of its
// certificates, which may be the CA's.
func expiry(chains [][]*x509.Certificate) (last time.Time) {
	for _, chain := range chains {
		ends := chain[0].NotAfter
		for _, c := range chain {
			if c.NotAfter.Before(ends) {
				ends = c.NotAfter
			}
		}
		if ends.After(last) {
			last = ends
		}
	}
	return last
}
