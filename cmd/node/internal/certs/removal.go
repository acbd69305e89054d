package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"holdfast/internal/ctxtime"
	"holdfast/internal/trust"
)

// WatchClientCAs calls changed with the CAs that verify client certificates, at once and whenever they change, until ctx
// ends. It notices a changed file within about a second, even if no client connects. It returns at once if clients show
// no certificates.
func (c Source) WatchClientCAs(ctx context.Context, changed func(*x509.CertPool)) {
	if c == nil || c().clients.ClientAuth == tls.NoClientCert {
		return
	}
	var known *x509.CertPool
	for goOn := true; goOn; goOn = ctxtime.Sleep(ctx, time.Second) {
		if roots := c().clients.ClientCAs; !roots.Equal(known) {
			known = roots
			changed(roots)
		}
	}
}

// WhileTrusted returns a context for an HTTP request that CheckHTTPClient has admitted. It ends when the CA of the
// client's certificate is removed, which stops a download. The caller must call the returned function after the request.
func (c Source) WhileTrusted(ctx context.Context, state tls.ConnectionState) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if c().clients.ClientAuth != tls.RequireAndVerifyClientCert {
		return ctx, cancel
	}
	began := time.Now()
	go func() {
		if !ctxtime.Sleep(ctx, time.Second) { // most requests end sooner
			return
		}
		c.WatchClientCAs(ctx, func(roots *x509.CertPool) {
			if !trust.Holds(roots, state.PeerCertificates, began) {
				cancel()
			}
		})
	}()
	return ctx, cancel
}
