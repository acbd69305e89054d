package cli

import (
	"crypto/tls"
	"errors"
	"slices"

	"holdfast/cmd/node/internal/pemfile"
)

// ClientTLS holds the TLS flags of subcommands that connect to a node as clients.
type ClientTLS struct {
	TLSCA   string `name:"tls-ca" help:"Verify the nodes with this CA bundle when TLS is used. Default: the system's." placeholder:"FILE"`
	TLSCert string `name:"tls-cert" help:"Present this client certificate to the node." placeholder:"FILE"`
	TLSKey  string `name:"tls-key" help:"Read the private key of --tls-cert from this file." placeholder:"FILE"`
}

// TLSFiles returns the paths in --tls-ca, --tls-cert and --tls-key, without the unset ones.
func (c ClientTLS) TLSFiles() []string {
	return slices.DeleteFunc([]string{c.TLSCA, c.TLSCert, c.TLSKey}, func(file string) bool { return file == "" })
}

// TLSConfig loads the files that the flags name into a client configuration. Call it only if the connection uses TLS,
// because on a node's host the environment variables behind these flags may be set for the node's own TLS server.
func (c ClientTLS) TLSConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return nil, errors.New("--tls-cert and --tls-key belong together")
	}
	if c.TLSCert != "" {
		pair, err := pemfile.KeyPair(c.TLSCert, c.TLSKey)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	var err error
	if c.TLSCA != "" {
		config.RootCAs, err = pemfile.Pool(c.TLSCA)
	}
	return config, err
}
