package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/portkind"
)

// ClientPorts returns what a tool expects at a server's addresses.
func ClientPorts(server keycopy.Server) (ports []portkind.Port) {
	for _, u := range server.URLs {
		ports = append(ports, portkind.Port{Address: u.Address, Kind: portkind.Client, TLS: u.TLS})
	}
	return ports
}

// WillUse names the server whose ports Run examines if the command fails.
func (r *Reach) WillUse(server keycopy.Server) { r.used = ClientPorts(server) }

// Run runs the command that kong has parsed. If a tool fails because of how it was told to reach the cluster, the error says so.
func Run(ctx *kong.Context) error {
	err := ctx.Run()
	if r := reachOf(ctx); r != nil && err != nil {
		return portkind.Explain(context.Background(), explainTLS(err), r.used...)
	}
	return err
}

// explainTLS adds the flags that a failed handshake calls for, unless ExplainCertificate has.
func explainTLS(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "--source-tls-"):
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("%w (give the CA with --tls-ca, and an address that the certificate names)", err)
	case strings.Contains(text, "tls: certificate required"):
		return fmt.Errorf("%w (give a client certificate with --tls-cert and --tls-key, or for a source with --source-tls-cert)", err)
	}
	return err
}
