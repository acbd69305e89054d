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

// MinSecret is how many characters a secret has at least: 128 random bits in base64.
const MinSecret = 22

// NewSecret returns a secret of 130 random bits or more.
func NewSecret() string { return rand.Text() }

// FromSecrets makes credentials out of the words of a text. A node shows that it knows the first
// secret, and accepts nodes that know any of them. So a secret is replaced without an interruption:
// add the new one behind the old one on every node, then put it first on every node, then remove
// the old one.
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

// deriveKey returns the same key for the same secret on every node.
func deriveKey(secret string) (ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, []byte(secret), nil, "holdfast: key between nodes, version 1", ed25519.SeedSize)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// selfSigned returns a certificate that only carries the key: nobody looks at the rest.
func selfSigned(key ed25519.PrivateKey) (tls.Certificate, error) {
	template := x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280: it does not expire
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("create certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
