package trust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

type signer struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// issue returns a certificate that is valid between two hours, counted from now. Its key is a function of its name. Without
// a parent it signs itself.
func issue(t *testing.T, name string, parent *signer, from, until time.Duration) *signer {
	s := &signer{key: ed25519.NewKeyFromSeed(append([]byte(name), make([]byte, ed25519.SeedSize-len(name))...))}
	s.Certificate = &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(from * time.Hour), NotAfter: time.Now().Add(until * time.Hour)}
	if parent == nil {
		parent = s
	}
	der, err := x509.CreateCertificate(rand.Reader, s.Certificate, parent.Certificate, s.key.Public(), parent.key)
	if err == nil {
		s.Certificate, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestOnlyRemovalEndsTrust(t *testing.T) {
	began := time.Now().Add(-5 * time.Hour)
	root, other := issue(t, "root", nil, -9, 9), issue(t, "other", nil, -9, 9)
	middle := issue(t, "middle", root, -9, 9)
	leaf, below := issue(t, "leaf", root, -9, 9), issue(t, "below", middle, -9, 9)
	for _, test := range []struct {
		name             string
		roots, presented []*signer
		want             bool
	}{
		{"another CA is added", []*signer{other, root}, []*signer{leaf}, true},
		{"the CA is removed", []*signer{other}, []*signer{leaf}, false},
		{"the peer shows the removed CA itself", []*signer{other}, []*signer{leaf, root}, false},
		{"the certificate has expired", []*signer{root}, []*signer{issue(t, "leaf", root, -9, -1)}, true},
		{"the CA has expired", []*signer{issue(t, "root", nil, -9, -1)}, []*signer{leaf}, true},
		{"the CA is renewed with its key", []*signer{issue(t, "root", nil, -1, 20)}, []*signer{leaf}, true},
		{"an intermediate CA leads to the root", []*signer{root}, []*signer{below, middle}, true},
		{"the intermediate CA replaces the root", []*signer{middle}, []*signer{below, middle}, true},
		{"the intermediate CA's root is removed", []*signer{other}, []*signer{below, middle}, false},
		{"no certificate", []*signer{root}, nil, false},
	} {
		roots := x509.NewCertPool()
		for _, ca := range test.roots {
			roots.AddCert(ca.Certificate)
		}
		var presented []*x509.Certificate
		for _, s := range test.presented {
			presented = append(presented, s.Certificate)
		}
		if got := Holds(roots, presented, began); got != test.want {
			t.Errorf("%s: got %v", test.name, got)
		}
	}
}
