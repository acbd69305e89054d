package peertls

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"
)

// MinSecret is the minimum length of a cluster secret in characters, which is that of 128 random bits in base64.
const MinSecret = 22

// NewSecret returns a secret of 130 random bits or more.
func NewSecret() string { return rand.Text() }

// FromSecrets derives credentials from a text of secrets, separated by white space. A node proves that it knows the
// first secret, and accepts peers that know any of them. A secret can thus be rotated without an interruption: append
// the new one on every node, then move it to the front on every node, then remove the old one.
func FromSecrets(text string) (*Credentials, error) {
	secrets := strings.Fields(text)
	if len(secrets) == 0 {
		return nil, errors.New("contains no secret")
	}
	accepted := map[string]bool{}
	var own ed25519.PrivateKey
	for i, secret := range secrets {
		if len(secret) < MinSecret {
			return nil, fmt.Errorf("secret %d has %d characters, want at least %d random ones", i+1, len(secret), MinSecret)
		}
		key, err := deriveKey(secret)
		if err != nil {
			return nil, err
		}
		if own == nil {
			own = key
		}
		accepted[string(key.Public().(ed25519.PublicKey))] = true
	}
	certificate, err := selfSigned(own)
	if err != nil {
		return nil, err
	}
	return &Credentials{certificate: certificate, accepts: func(peer []*x509.Certificate, _ time.Time) error {
		key, ok := peer[0].PublicKey.(ed25519.PublicKey)
		if !ok || !accepted[string(key)] {
			return errors.New("it has a different secret")
		}
		return nil
	}}, nil
}

// deriveKey derives a private key from a secret with HKDF, so that every node gets the same key from the same secret.
func deriveKey(secret string) (ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, "holdfast: key between nodes, version 1", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// selfSigned returns a self-signed certificate that only serves to carry the key: peers ignore all other fields.
func selfSigned(key ed25519.PrivateKey) (tls.Certificate, error) {
	template := x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // the date by which RFC 5280 marks a certificate that never expires
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("create certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
