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
	Cert, Key string // this node's certificate with its chain, and its private key
	CA        string // certificates that sign those of clients; "" if clients need none
	Clients   tls.ClientAuthType
	Refusals  *Refusals // optional
}

// Configs has the configurations that Files.Open reads from the files.
type Configs struct {
	clients, http *tls.Config
	Expiry        time.Time            // the earliest of Certificates
	Certificates  []health.Certificate // the node's chain, and the CAs if clients depend on any
}

// ForClients is for the Redis port.
func (c Configs) ForClients() *tls.Config { return c.clients }

// ForHTTP completes the handshake with any certificate or none, because health checks have none. See CheckHTTPClient.
func (c Configs) ForHTTP() *tls.Config { return c.http }

// CheckServer returns why a client that dials a host refuses the certificate even if it trusts the CA. It leaves out Expiry.
func (c Configs) CheckServer(host string) error {
	leaf := c.clients.Certificates[0].Leaf
	options := x509.VerifyOptions{DNSName: host, Roots: pemfile.PoolOf([]*x509.Certificate{leaf})}
	if time.Now().After(leaf.NotAfter) {
		options.CurrentTime = leaf.NotAfter
	}
	_, err := leaf.Verify(options)
	return err
}

// CheckHTTPClient applies the Redis port's demand for a certificate, if there is one, to a connection of ForHTTP.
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

// Open reads the files, and follows their changes: see Reloaded.
func (s Files) Open(log *slog.Logger) (Source, error) {
	return Reloaded(log, s.files(), Watched(s.Refusals, s.load))
}

// files lists the files to watch.
func (s Files) files() []string {
	return slices.DeleteFunc([]string{s.Cert, s.Key, s.CA}, func(file string) bool { return file == "" })
}

// load reads the files. It returns new configurations each time, so no session can be resumed
// that began with a certificate which has been replaced since.
func (s Files) load() (Configs, error) {
	pair, err := pemfile.KeyPair(s.Cert, s.Key)
	if err != nil {
		return Configs{}, err
	}
	c := Configs{
		Expiry:  pair.Leaf.NotAfter,
		clients: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12, ClientAuth: s.Clients},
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

// loadAuthorities adds the CAs to c. issuer has signed the end of the node's own chain.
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

// WarnOfExpiry logs a line each day while a certificate is about to expire or has expired, and at
// the moment when it expires. It returns when ctx ends.
func WarnOfExpiry(ctx context.Context, log *slog.Logger, certificate string, expiry func() time.Time) {
	warner := peertls.ExpiryWarner{
		Log:     log.With("certificate", certificate),
		Soon:    "certificate expires soon",
		Expired: "certificate has expired: clients that verify it will refuse this node",
	}
	for ctxtime.Sleep(ctx, warner.Check(expiry())) {
	}
}
