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

// localProcess is what a tool learns about the node or agent whose settings it is given.
type localProcess struct {
	isNode            bool   // the file is a node's
	requirepass       string // also without a file, as in a node's container
	listen, tlsListen string
	certificate       string // the file of a node's tls-cert
	http              string // of a node or an agent
}

func (rs *Readings) localProcess() (p localProcess, err error) {
	value := func(name string, flags []*kong.Flag) string {
		flag := settingNamed(name, flags)
		if flag == nil {
			return ""
		}
		r := read(rs.ctx, flag, rs.file)
		if r.err != nil && name != "http" { // for a tool, that variable may be a URL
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

// standsForNode is why a tool ignores HOLDFAST_NODES beside a node's file.
const standsForNode = "a node's settings file stands for that node; to use the nodes, give --nodes"

// atLocalNode adds the node's address to c. It does without TLS over loopback if the node allows that, so that a tool still works
// when the certificate has expired.
func (r *Reach) atLocalNode(c Cluster) (_ Cluster, err error) {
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

// LocalHTTP returns the HTTP address of the process whose file is --config, or "" if it has none or the command line has --nodes.
func (r *Reach) LocalHTTP() string {
	if r.sources["nodes"] == commandLine {
		return ""
	}
	if r.local.isNode {
		r.readings.ignore("nodes", standsForNode)
	}
	return r.local.http
}

// LocalHTTPS returns the configuration for an address, if that is the local node's and its file asks for TLS. Otherwise it returns nil.
func (r *Reach) LocalHTTPS(address string) (*tls.Config, error) {
	allowsPlain := IsLoopback(Dialable(address)) && r.TLSCA == "" && !r.TLS
	if address != r.local.http || r.local.certificate == "" || allowsPlain {
		return nil, nil
	}
	return r.secureLocally()
}

// Secure returns the configuration for TLS. A node's file need not name the CA of its certificate, so that certificate is trusted.
func (r *Reach) Secure() (*tls.Config, error) {
	config, _, err := r.trustLocal()
	return config, err
}

// secureLocally is Secure for the local node, whose certificate need not name the address that it listens at.
func (r *Reach) secureLocally() (*tls.Config, error) {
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

// trustLocal also returns the local node's certificate, if there is one.
func (r *Reach) trustLocal() (*tls.Config, *x509.Certificate, error) {
	config, err := r.TLSConfig()
	if err != nil || r.local.certificate == "" {
		return config, nil, err
	}
	chain, err := pemfile.Bundle(r.local.certificate)
	if err != nil {
		return nil, nil, err
	}
	if config.RootCAs == nil {
		system, _ := x509.SystemCertPool() // a host may have none
		config.RootCAs = cmp.Or(system, x509.NewCertPool())
	}
	config.RootCAs.AddCert(chain[0])
	return config, chain[0], nil
}

// Dialable turns an address to listen at into one to connect to from the same host.
func Dialable(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}

// IsLoopback reports whether only its own host can reach a HOST:PORT.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
