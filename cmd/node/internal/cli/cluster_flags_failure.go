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

// ClientPorts describes each of a server's addresses as an expected Redis client port, for portkind.Explain.
func ClientPorts(server keycopy.Server) (ports []portkind.Port) {
	for _, u := range server.URLs {
		ports = append(ports, portkind.Port{Address: u.Address, Kind: portkind.Client, TLS: u.TLS})
	}
	return ports
}

// WillUse records the server that the tool is about to connect to. If the subcommand fails, Run probes that server's
// ports to explain the failure.
func (r *ClusterFlags) WillUse(server keycopy.Server) { r.used = ClientPorts(server) }

// Run runs the subcommand that kong has parsed. If a tool fails because of a wrong kind of port or wrong TLS settings,
// the returned error says so.
func Run(ctx *kong.Context) error {
	r := clusterFlagsOf(ctx)
	if r != nil {
		r.release = strings.TrimPrefix(ctx.Model.Vars()["version"], "holdfast ")
	}
	err := ctx.Run()
	if r != nil && err != nil {
		return portkind.Explain(context.Background(), explainTLS(err), r.used...)
	}
	return err
}

// explainTLS adds to a TLS handshake error the flags that would fix it, unless ExplainCertificate has already added
// advice. It returns other errors unchanged.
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
