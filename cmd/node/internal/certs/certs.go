// Package certs serves TLS from files that can be replaced while the process runs.
package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/peertls"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/internal/ctxtime"
)

// Files names the files for TLS between this node and its clients.
type Files struct {
	Cert, Key    string // paths of this node's certificate with its chain, and of its private key
	CA           string // path of the CA bundle that verifies client certificates; "" if clients need none
	Clients      tls.ClientAuthType
	ReloadErrors *ReloadErrors // records failed reloads of these files; may be nil
}

// Configs holds the TLS configurations that result from one load of the certificate files. See Files.Open.
type Configs struct {
	clients, http *tls.Config
	Expiry        time.Time            // the earliest expiry among Certificates
	Certificates  []health.Certificate // expiry of the node's chain, and of the CAs if clients depend on any
}

// ForClients returns the TLS configuration for the Redis port.
func (c Configs) ForClients() *tls.Config { return c.clients }

// ForHTTP returns the TLS configuration for the HTTP port. It completes the handshake with any client certificate or
// none, because health checks present none. Routes that need a certificate call CheckHTTPClient.
func (c Configs) ForHTTP() *tls.Config { return c.http }

// CheckServer returns why a client that dials host would refuse the node's certificate even if it trusts the CA, or
// nil. It does not report an expired certificate, for which there is Configs.Expiry.
func (c Configs) CheckServer(host string) error {
	leaf := c.clients.Certificates[0].Leaf
	options := x509.VerifyOptions{DNSName: host, Roots: pemfile.PoolOf([]*x509.Certificate{leaf})}
	if time.Now().After(leaf.NotAfter) {
		options.CurrentTime = leaf.NotAfter
	}
	_, err := leaf.Verify(options)
	return err
}

// CheckHTTPClient verifies the client certificate of a connection that was accepted with ForHTTP, if the Redis port
// requires client certificates. Otherwise it returns nil.
func (c Configs) CheckHTTPClient(state tls.ConnectionState) error {
	if c.clients.ClientAuth != tls.RequireAndVerifyClientCert {
		return nil
	}
	if len(state.PeerCertificates) == 0 {
		return errors.New("none was presented")
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots:         c.clients.ClientCAs,
		Intermediates: pemfile.PoolOf(state.PeerCertificates[1:]),
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	return err
}

// Open loads the certificate files, and returns a Source that reloads them when they change. See Reloaded.
func (s Files) Open(log *slog.Logger) (Source, error) {
	return Reloaded(log, s.files(), Watched(s.ReloadErrors, s.load))
}

// files lists the non-empty paths, which are watched for changes.
func (s Files) files() []string {
	return slices.DeleteFunc([]string{s.Cert, s.Key, s.CA}, func(file string) bool { return file == "" })
}

// load reads the certificate files. It builds new tls.Configs each time, so that clients cannot resume a TLS session
// that began under a replaced certificate.
func (s Files) load() (Configs, error) {
	pair, err := pemfile.KeyPair(s.Cert, s.Key)
	if err != nil {
		return Configs{}, err
	}
	c := Configs{
		Expiry:  pair.Leaf.NotAfter,
		clients: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12, ClientAuth: s.Clients, GetConfigForClient: noteOffer},
		http:    &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
	}
	issuer := pair.Leaf.RawIssuer
	for _, der := range pair.Certificate[1:] {
		signer, err := x509.ParseCertificate(der)
		if err != nil {
			return Configs{}, fmt.Errorf("certificate %s: %w", s.Cert, err)
		}
		issuer = signer.RawIssuer
		if signer.NotAfter.Before(c.Expiry) {
			c.Expiry = signer.NotAfter
		}
	}
	c.Certificates = []health.Certificate{{Name: "--tls-cert", Expires: c.Expiry}}
	if s.CA != "" {
		err = s.loadAuthorities(&c, issuer)
	}
	if s.Clients == tls.RequireAndVerifyClientCert {
		c.http.ClientAuth, c.http.ClientCAs = tls.RequestClientCert, c.clients.ClientCAs
	}
	return c, err
}

// loadAuthorities adds the CA bundle and its expiry to c. issuer is the raw name of the CA that has signed the last
// certificate in the node's own chain.
func (s Files) loadAuthorities(c *Configs, issuer []byte) error {
	bundle, err := pemfile.Bundle(s.CA)
	if err != nil {
		return err
	}
	c.clients.ClientCAs = pemfile.PoolOf(bundle)
	expires := authorityExpiry(bundle, issuer, s.Clients != tls.NoClientCert)
	if expires.IsZero() {
		return nil
	}
	c.Certificates = append(c.Certificates, health.Certificate{Name: "a CA in --tls-ca", Expires: expires})
	if expires.Before(c.Expiry) {
		c.Expiry = expires
	}
	return nil
}

// WarnOfExpiry logs a warning each day while a certificate is about to expire or has expired, and at the moment when it
// expires. It returns when ctx is done.
func WarnOfExpiry(ctx context.Context, log *slog.Logger, certificate string, expiry func() time.Time) {
	warner := peertls.ExpiryWarner{
		Log:     log.With("certificate", certificate),
		Soon:    "certificate expires soon",
		Expired: "certificate has expired: clients that verify it will refuse this node",
	}
	for ctxtime.Sleep(ctx, warner.Check(expiry())) {
	}
}
