package starttls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"time"
)

const selfMadeName = "Holdfast node without tls-cert"

// NewServerConfig returns a TLS configuration with a new self-signed certificate, whose key exists only in memory. The
// certificate names no host and never expires, since nobody can verify it. Sessions are not resumed: that would save one
// signature, and cost a ticket in every handshake.
func NewServerConfig() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a TLS key: %w", err)
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: selfMadeName},
		NotBefore: time.Unix(0, 0),
		NotAfter:  time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // no expiry, by RFC 5280
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make a TLS certificate: %w", err)
	}
	return &tls.Config{
		Certificates:           []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		MinVersion:             tls.VersionTLS12,
		SessionTicketsDisabled: true,
	}, nil
}

// IsSelfMade reports whether the chain that a server has shown comes from NewServerConfig. Anybody can forge that, so it
// may only select a message.
func IsSelfMade(chain []*x509.Certificate) bool {
	return len(chain) == 1 && chain[0].Subject.CommonName == selfMadeName
}
