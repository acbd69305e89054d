package setup

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"holdfast/cmd/node/internal/pemfile"
)

const (
	day          = 24 * time.Hour
	caLifetime   = 3650 * day
	nodeLifetime = 730 * day // Apple's systems refuse certificates that are valid for more than 825 days
	renewWithin  = 30 * day  // a certificate is renewed this long before its expiry, which is when nodes begin to warn
	backdated    = day       // how far NotBefore lies in the past, for hosts whose clocks are behind
)

// caName is the prefix of the common name of a CA that init has generated.
const caName = "Holdfast CA "

// issuer issues and renews the nodes' TLS certificates, and stores them in the folder private/.
type issuer struct {
	vault             *vault
	certFile, keyFile string // paths of the operator's own CA, from --ca-cert and --ca-key; may be ""
	now               time.Time
	replacesLostKey   bool // set by --rebuild: if the CA's key is lost, create a new CA, and keep the old one in the clients' bundle
	replacesCA        bool // set by --lock-out: clients get a new CA instead of the old ones
	mayHaveCA         bool // an interrupted --lock-out may have stored the CA of certFile already

	trusted []*x509.Certificate // the CA certificates that clients trust; the first signs new certificates
	key     crypto.Signer       // the signing CA's key; nil until it is needed, so that it can be kept offline
}

func certFileOf(h host) string { return "node-" + h.ID() + ".crt" }
func keyFileOf(h host) string  { return "node-" + h.ID() + ".key" }

// certify issues a certificate for each host whose certificate is missing, lacks a host's name or expires soon. With
// renew it reissues all certificates. It returns the ids of the hosts whose certificates only lacked the names of others.
func (i *issuer) certify(hosts []host, renew bool) (extended []string, err error) {
	if err := i.findCA(); err != nil {
		return nil, err
	}
	for _, h := range hosts {
		leaf, key, err := i.present(h)
		if err != nil {
			return nil, err
		}
		mayStay := !renew && leaf != nil
		if mayStay && i.verify(leaf, hosts) == nil {
			continue
		}
		if mayStay && i.verify(leaf, []host{h}) == nil {
			extended = append(extended, h.ID())
		}
		if err := i.issue(h, key, hosts); err != nil {
			return nil, err
		}
	}
	return extended, nil
}

// findCA selects the CA that signs the nodes' certificates: that of an earlier run, else the operator's from --ca-cert,
// else a newly generated one.
func (i *issuer) findCA() (err error) {
	var given []*x509.Certificate
	if i.certFile != "" {
		given, err = pemfile.Bundle(i.certFile)
		if err != nil {
			return fmt.Errorf("--ca-cert: %w", err)
		}
	}
	switch {
	case i.replacesLostKey && i.keyFile == "" && (!i.vault.has(caKeyFile) || !i.vault.has(caCertFile)) && !isOperatorsCertificate(i.vault.path(caCertFile)):
		// Keep trusting the old CA if its certificate can be read. The file may be missing, because init --rebuild does
		// not recover the certificate of an operator's own CA.
		i.trusted, _ = pemfile.Bundle(i.vault.path(caCertFile))
		return i.makeCA()
	case !i.vault.isNew() && !i.replacesCA:
		i.trusted, err = pemfile.Bundle(i.vault.path(caCertFile))
		if err == nil && given != nil && !given[0].Equal(i.trusted[0]) {
			return fmt.Errorf("--ca-cert: the cluster's clients trust another CA; to replace it, first put yours at the top of %s",
				i.vault.path(caCertFile))
		}
		if err == nil && i.replacesLostKey && i.keyFile != "" {
			return i.loadKey()
		}
		return err
	case (i.certFile == "") != (i.keyFile == ""):
		return errors.New("give both --ca-cert and --ca-key, or neither")
	case given == nil:
		return i.makeCA()
	}
	if i.replacesCA && i.coversPrevious(given) {
		return errors.New("--ca-cert: a client with this file would still accept the previous certificates; give a CA with another root, or none")
	}
	i.trust(given...)
	return nil
}

// coversPrevious reports whether a client that trusts bundle accepts what one of the cluster's previous CAs has signed.
func (i *issuer) coversPrevious(bundle []*x509.Certificate) bool {
	previous, _ := pemfile.Bundle(i.vault.path(caCertFile)) // a damaged file is simply replaced
	if i.mayHaveCA && slices.EqualFunc(previous, bundle, (*x509.Certificate).Equal) {
		return false
	}
	return slices.ContainsFunc(previous, func(old *x509.Certificate) bool {
		return slices.ContainsFunc(bundle, func(ca *x509.Certificate) bool {
			return bytes.Equal(old.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo) || old.CheckSignatureFrom(ca) == nil
		})
	})
}

func (i *issuer) trust(bundle ...*x509.Certificate) {
	i.trusted = bundle
	i.vault.put(caCertFile, encode(bundle))
}

func (i *issuer) makeCA() (err error) {
	i.key, err = i.makeKey(caKeyFile)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		// A random suffix keeps names distinct, because a client may trust several such CAs.
		Subject:               pkix.Name{CommonName: caName + rand.Text()[:8]},
		NotAfter:              i.now.Add(caLifetime),
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	ca, err := i.sign(template, template, i.key.Public())
	if err == nil {
		i.trust(slices.Insert(i.trusted, 0, ca)...)
	}
	return err
}

func (i *issuer) makeKey(name string) (crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	i.vault.put(name, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	return key, err
}

// present returns a node's existing certificate and key. For a node without a key, it returns a nil certificate and a
// new key. A renewal keeps the key, so that a node which reloads the two files never finds that they do not match.
func (i *issuer) present(h host) (*x509.Certificate, crypto.Signer, error) {
	if !i.vault.has(keyFileOf(h)) {
		key, err := i.makeKey(keyFileOf(h))
		return nil, key, err
	}
	return readPair(i.vault.path(certFileOf(h)), i.vault.path(keyFileOf(h)))
}

func readPair(certFile, keyFile string) (*x509.Certificate, crypto.Signer, error) {
	pair, err := pemfile.KeyPair(certFile, keyFile)
	if err != nil {
		return nil, nil, err
	}
	return pair.Leaf, pair.PrivateKey.(crypto.Signer), nil
}

func (i *issuer) loadKey() (err error) {
	switch {
	case i.key != nil:
		return nil
	case i.keyFile == "" && !i.vault.has(caKeyFile):
		return errors.New("new certificates need the CA's private key: give --ca-key, or first run with --rebuild if it is lost")
	}
	_, i.key, err = readPair(cmp.Or(i.certFile, i.vault.path(caCertFile)), cmp.Or(i.keyFile, i.vault.path(caKeyFile)))
	if err != nil && i.keyFile == "" {
		return fmt.Errorf("new certificates need the private key of the first CA in %s, so give --ca-key: %w", i.vault.path(caCertFile), err)
	}
	return err
}

// issue creates the certificate of the node at h. The certificate names all hosts, because some clients verify every
// node that they discover against the host name that they were configured with.
func (i *issuer) issue(h host, key crypto.Signer, hosts []host) error {
	if err := i.loadKey(); err != nil {
		return err
	}
	ca := i.trusted[0]
	switch {
	case !ca.IsCA:
		return errors.New("--ca-cert: the first certificate is not that of a CA")
	case ca.NotAfter.Before(i.now.Add(renewWithin)):
		return fmt.Errorf("the CA is valid only until %s, and no certificate outlasts it; replace the CA", ca.NotAfter.Format(time.RFC3339))
	}
	template := &x509.Certificate{
		Subject:  pkix.Name{CommonName: h.ID()},
		NotAfter: slices.MinFunc([]time.Time{i.now.Add(nodeLifetime), ca.NotAfter}, time.Time.Compare),
		KeyUsage: x509.KeyUsageDigitalSignature,
		// ClientAuth is included because the tools present this certificate to a node that has tls-ca.
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	for _, named := range hosts {
		if ip := net.ParseIP(named.Name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, named.Name)
		}
	}
	leaf, err := i.sign(template, ca, key.Public())
	if err != nil {
		return err
	}
	if err := i.verify(leaf, hosts); err != nil {
		return fmt.Errorf("clients would refuse a certificate from this CA: %w", err)
	}
	intermediates := slices.DeleteFunc(slices.Clone(i.trusted), isRoot)
	i.vault.put(certFileOf(h), encode(slices.Insert(intermediates, 0, leaf)))
	return nil
}

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

func (i *issuer) sign(template, ca *x509.Certificate, public crypto.PublicKey) (*x509.Certificate, error) {
	template.NotBefore = i.now.Add(-backdated)
	der, err := x509.CreateCertificate(rand.Reader, template, ca, public, i.key)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// verify checks a node's certificate as an agent would, for the name of every host, both now and renewWithin from now.
func (i *issuer) verify(leaf *x509.Certificate, hosts []host) error {
	for _, h := range hosts {
		for _, at := range []time.Time{i.now, i.now.Add(renewWithin)} {
			if _, err := leaf.Verify(x509.VerifyOptions{DNSName: h.Name, Roots: pemfile.PoolOf(i.trusted), CurrentTime: at}); err != nil {
				return err
			}
		}
	}
	return nil
}

func encode(chain []*x509.Certificate) (data []byte) {
	for _, c := range chain {
		data = append(data, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return data
}
