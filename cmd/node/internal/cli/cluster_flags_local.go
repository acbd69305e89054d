package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strings"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/pemfile"
)

// localProcess is what a tool learns about the node or agent on its own host, from that process's settings file or
// environment.
type localProcess struct {
	isNode            bool   // whether --config is a node's settings file
	requirepass       string // the local node's password, from its settings file or from HOLDFAST_REQUIREPASS, as in a node's container
	listen, tlsListen string
	certificate       string // path of the node's tls-cert; "" without TLS
	http              string // the node's or agent's HTTP address; "" if it has none
}

func (rs *Readings) localProcess() (p localProcess, err error) {
	value := func(name string, flags []*kong.Flag) string {
		flag := settingNamed(name, flags)
		if flag == nil {
			return ""
		}
		r := read(rs.ctx, flag, rs.file)
		if r.err != nil && name != "http" {
			// An invalid value is an error for every setting except "http", because HOLDFAST_HTTP may hold a URL that
			// is meant for the tool, and that the node's flag --http does not accept.
			err = fmt.Errorf("%s: %w", r.origin, r.err)
		}
		return cmp.Or(r.value, flag.Default)
	}
	node := flagsOfRole(rs.ctx.Model, NodeRole)
	p.requirepass = value("requirepass", node)
	if own := rs.of("requirepass"); own != nil {
		p.requirepass = own.value
	}
	switch rs.file.role {
	case NodeRole:
		p.isNode = true
		p.listen = value("listen", node)
		p.tlsListen = value("tls-listen", node)
		p.certificate = value("tls-cert", node)
		p.http = value("http", node)
	case AgentRole:
		p.http = value("http", flagsOfRole(rs.ctx.Model, AgentRole))
	}
	return p, err
}

// standsForNode is the reason, in a warning, why a tool ignores HOLDFAST_NODES when --config is a node's settings file.
const standsForNode = "a node's settings file stands for that node; to use the nodes, give --nodes"

// atLocalNode completes c with the address and TLS configuration of the node whose settings file is --config. It
// prefers plaintext over loopback if the node allows that, so that a tool still works when the certificate has expired.
func (r *ClusterFlags) atLocalNode(c Cluster) (_ Cluster, err error) {
	address := Dialable(r.local.listen)
	allowsPlain := r.local.tlsListen != r.local.listen && IsLoopback(address)
	if r.TLS || r.local.certificate != "" && !allowsPlain {
		address = Dialable(cmp.Or(r.local.tlsListen, r.local.listen))
		c.TLS, err = r.secureLocally()
	} else {
		r.WithoutTLS()
	}
	c.Nodes = []string{address}
	return c, err
}

// LocalHTTP returns the HTTP address of the node or agent whose settings file is --config. It returns "" if that
// process has none, or if the command line has --nodes.
func (r *ClusterFlags) LocalHTTP() string {
	if r.sources["nodes"] == commandLine {
		return ""
	}
	if r.local.isNode {
		r.readings.ignore("nodes", standsForNode)
	}
	return r.local.http
}

// LocalHTTPS returns the TLS configuration for an HTTP address, if the address is the local node's and that node has a
// certificate. It returns nil otherwise, and also for a loopback address unless tls or tls-ca is set.
func (r *ClusterFlags) LocalHTTPS(address string) (*tls.Config, error) {
	allowsPlain := IsLoopback(Dialable(address)) && r.TLSCA == "" && !r.TLS
	if address != r.local.http || r.local.certificate == "" || allowsPlain {
		return nil, nil
	}
	return r.secureLocally()
}

// Secure returns the TLS configuration for connecting to the nodes. If --config is a node's settings file, the
// configuration also trusts that node's own certificate, because the file need not name its CA.
func (r *ClusterFlags) Secure() (*tls.Config, error) {
	config, _, err := r.trustLocal()
	return config, err
}

// secureLocally is like Secure, but for connecting to the local node. It takes the server name from the node's
// certificate, which need not name the address that the node listens at.
func (r *ClusterFlags) secureLocally() (*tls.Config, error) {
	if !r.TLS {
		r.readings.ignore("tls", "the node's settings file asks for TLS")
	}
	config, own, err := r.trustLocal()
	switch {
	case own == nil:
	case len(own.DNSNames) > 0:
		config.ServerName = strings.Replace(own.DNSNames[0], "*", "node", 1)
	case len(own.IPAddresses) > 0:
		config.ServerName = own.IPAddresses[0].String()
	}
	return config, err
}

// trustLocal returns the client TLS configuration with the local node's certificate among its roots, and that
// certificate. The certificate is nil if --config names none.
func (r *ClusterFlags) trustLocal() (*tls.Config, *x509.Certificate, error) {
	config, err := r.TLSConfig()
	if err != nil || r.local.certificate == "" {
		return config, nil, err
	}
	chain, err := pemfile.Bundle(r.local.certificate)
	if err != nil {
		return nil, nil, err
	}
	if config.RootCAs == nil {
		system, _ := x509.SystemCertPool() // the error is ignored, because a host may have no system roots
		config.RootCAs = cmp.Or(system, x509.NewCertPool())
	}
	config.RootCAs.AddCert(chain[0])
	return config, chain[0], nil
}

// Dialable converts a listen address into one that can be dialed from the same host: an empty or unspecified host
// becomes 127.0.0.1.
func Dialable(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}

// IsLoopback reports whether the host of a HOST:PORT is localhost or a loopback IP address.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
