package tools

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/portkind"
	"holdfast/internal/infotext"
	"holdfast/internal/starttls"
)

// endpoint is the HTTP port of a node or an agent, with the TLS configuration and the credentials for it.
type endpoint struct {
	base           url.URL     // root URL of the routes; its path is any prefix that a proxy requires
	tls            *tls.Config // forces HTTPS if set; if nil, the scheme of base decides
	user, password string
	release        string // the node's release; "" unless findEndpoint has found it
}

func (e *endpoint) url(route string) url.URL {
	u := e.base
	if e.tls != nil {
		u.Scheme = "https"
	}
	u.Path = path.Join("/", u.Path, route)
	return u
}

// transport returns a transport for requests to the endpoint. dial opens a TCP connection with a deadline. For an http URL,
// the transport encrypts if the server agrees: see package starttls.
func (e *endpoint) transport(dial func(address string) (net.Conn, error)) *http.Transport {
	dialHTTP := func(_ context.Context, _, address string) (net.Conn, error) {
		return starttls.DialHTTP(func() (net.Conn, error) { return dial(address) })
	}
	dialHTTPS := func(_ context.Context, _, address string) (net.Conn, error) {
		conn, err := dial(address)
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(address)
		config := cmp.Or(e.tls, &tls.Config{}).Clone()
		config.ServerName = cmp.Or(config.ServerName, host)
		return tls.Client(conn, config), nil
	}
	return &http.Transport{DialContext: dialHTTP, DialTLSContext: dialHTTPS, DisableKeepAlives: true}
}

// dialWithin connects to address, and gives the connection a deadline. The timeout starts only after the name lookup, so
// that a slow DNS server does not fail a health check.
func dialWithin(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	c, err := socket.DialContext(ctx, address, timeout)
	if err != nil {
		return nil, err
	}
	return c, c.SetDeadline(time.Now().Add(timeout))
}

// baseURL returns the root URL of the HTTP routes at address, which may also be a listen address such as ":8080".
func baseURL(address string) (url.URL, error) {
	u, err := readyURL(address)
	u.Host = cli.Dialable(u.Host)
	u.Path = path.Dir(u.Path)
	return u, err
}

// endpointAt returns the endpoint at an HTTP address, without credentials.
func endpointAt(clusterFlags *cli.ClusterFlags, address string) (at *endpoint, err error) {
	at = new(endpoint)
	at.base, err = baseURL(address)
	if err != nil {
		return nil, err
	}
	at.tls, err = clusterFlags.LocalHTTPS(address)
	if err == nil && at.tls == nil && (at.base.Scheme == "https" || clusterFlags.AddsTLS(address)) {
		at.tls, err = clusterFlags.Secure()
	}
	if err == nil && at.tls == nil {
		clusterFlags.WithoutTLS()
	}
	return at, err
}

// namedEndpoint returns the endpoint at address, the value of --http, with the tool's credentials.
func namedEndpoint(ctx context.Context, clusterFlags *cli.ClusterFlags, address string) (*endpoint, error) {
	at, err := endpointAt(clusterFlags, address)
	if err != nil {
		return nil, fmt.Errorf("--http: %w", err)
	}
	if at.base.User != nil {
		return nil, errors.New("--http: an address takes no user or password: set --user and HOLDFAST_PASSWORD")
	}
	isOnlyByFile := at.tls != nil && at.base.Scheme == "http" && !clusterFlags.AddsTLS(address)
	if isOnlyByFile && servesPlain(ctx, at.base) {
		at.tls = nil
	}
	at.user, at.password, err = clusterFlags.Login()
	if err != nil {
		return nil, err
	}
	return at, nil
}

// servesPlain reports whether the node's API accepts plain HTTP, and sends no password to find out. It is needed
// because a node's settings file may have TLS settings that the running process lacks until its restart.
func servesPlain(ctx context.Context, base url.URL) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base.JoinPath("api/v1/me").String(), nil)
	if err != nil {
		return false
	}
	transport := http.Transport{DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode != http.StatusForbidden
}

// findEndpoint discovers a node's HTTP endpoint by sending INFO to its client address.
func findEndpoint(ctx context.Context, node keycopy.Server) (*endpoint, error) {
	client := node.URLs[0]
	info, err := askServerInfo(ctx, node)
	if err != nil {
		return nil, explainLogin(err)
	}
	at := &endpoint{tls: node.TLS.Clone(), user: client.User, password: client.Password, release: info.fields["holdfast_version"]}
	address, err := info.httpAddress(client.Address)
	if err != nil {
		return nil, fmt.Errorf("%s %w", client.Address, err)
	}
	if at.tls != nil && address == info.fields["http_address"] {
		// Verify the node's certificate against the host of its Redis address, because the certificate may not list the
		// host of its HTTP address.
		host, _, _ := net.SplitHostPort(client.Address)
		at.tls.ServerName = cmp.Or(at.tls.ServerName, host)
	}
	at.base, err = baseURL(address)
	return at, err
}

// serverInfo is a node's parsed reply to INFO server.
type serverInfo struct {
	fields   map[string]string
	sameHost bool // whether the node runs on the same host as this process
}

func askServerInfo(ctx context.Context, node keycopy.Server) (serverInfo, error) {
	var info serverInfo
	node.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		c, err := keycopy.Dial(ctx, node.URLs[0], node.TLS, node.Timeout)
		if err == nil {
			remote := c.RemoteAddr().(*net.TCPAddr).IP
			info.sameHost = remote.IsLoopback() || remote.Equal(c.LocalAddr().(*net.TCPAddr).IP)
		}
		return c, err
	}
	conn, err := node.Connect(ctx)
	if err != nil {
		return info, portkind.Explain(ctx, err, cli.ClientPorts(node)...)
	}
	defer conn.Close()
	text, err := redis.String(redis.DoContext(conn, ctx, "INFO", "server"))
	if err != nil {
		return info, fmt.Errorf("ask %s for its HTTP port: %s", node.URLs[0].Address, terminalSafe(err.Error()))
	}
	info.fields = infotext.Fields(text)
	return info, nil
}

// httpAddress returns the address at which this process can reach the HTTP port of the node with the given client
// address. It fails rather than guess, because whatever listens at a guessed port would receive the password.
func (i serverInfo) httpAddress(client string) (string, error) {
	host, port, _ := net.SplitHostPort(client)
	listen, tells := i.fields["http_address"]
	isMapped := port != i.fields["tcp_port"] && port != i.fields["tls_port"]
	isHidden := cli.IsLoopback(listen) && !i.sameHost
	switch {
	case i.fields["holdfast_version"] == "":
		return "", errors.New("is no Holdfast node: check --nodes")
	case !tells:
		return "", errors.New("runs an earlier release, which does not tell its HTTP port: give --http")
	case listen == "":
		return "", errors.New("is an agent, or a node without the setting http: this command needs a node that runs with --http HOST:PORT")
	case (isMapped || isHidden) && i.fields["console_url"] != "":
		return i.fields["console_url"], nil
	case isMapped:
		return "", errors.New("is a forwarded port, so the node's HTTP port is unknown: give --http, or set console-url at the node")
	case isHidden:
		return "", errors.New("serves HTTP only to its own host: run the command there, or change the node's setting http")
	case cli.Dialable(listen) == listen:
		return listen, nil
	}
	_, port, _ = net.SplitHostPort(listen)
	return net.JoinHostPort(host, port), nil
}
