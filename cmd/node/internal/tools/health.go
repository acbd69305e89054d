package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/local"
)

// healthCommand is "holdfast health", the readiness check for containers that have no shell and no curl.
type healthCommand struct {
	Address string `arg:"" optional:"" help:"Ask the node or agent that has this --http address. Write https://HOST:PORT for TLS." placeholder:"HOST:PORT"`
	cli.ClusterFlags
	Timeout time.Duration `help:"Wait this long for the connection, and as long again for the response." default:"2s"`
}

func (healthCommand) Help() string {
	return `The command asks /readyz, for containers that have neither a shell nor curl. It prints nothing if the
node is ready, and otherwise the reason.

    holdfast health 127.0.0.1:8080

With --config it asks the node or agent whose file that is. With --nodes, or a file without the setting
http, every one of the nodes must be ready.`
}

func (h *healthCommand) Run() error {
	switch {
	case h.Address != "":
		if err := h.CheckArgument(); err != nil {
			return err
		}
		at, err := endpointAt(&h.ClusterFlags, h.Address)
		if err != nil {
			return fmt.Errorf("<address>: %w", err)
		}
		return h.ask(at)
	case h.LocalHTTP() != "": // use plain HTTP: /readyz needs no TLS, and an agent offers none
		return h.ask(&endpoint{base: url.URL{Scheme: "http", Host: cli.Dialable(h.LocalHTTP())}})
	case !h.NamesCluster():
		return fmt.Errorf("no address was given: the argument is the --http address of a node or an agent.\n%s", addressAdvice(local.Find()))
	}
	return h.askNodes()
}

// askNodes checks that every node in --nodes is ready. It does not stop at the first ready node, since readiness is a
// property of each process.
func (h *healthCommand) askNodes() error {
	nodes, err := h.Resolve()
	if err != nil {
		return err
	}
	server := nodes.Server()
	server.Timeout = h.Timeout
	var faults []error
	for _, node := range splitServers(server) {
		at, err := findEndpoint(context.Background(), node)
		if err != nil {
			faults = append(faults, err)
		} else if err := h.ask(at); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", node.URLs[0].Address, err))
		}
	}
	return errors.Join(faults...)
}

func (h *healthCommand) ask(at *endpoint) error {
	target := at.url("readyz")
	dial := func(address string) (net.Conn, error) { return dialWithin(context.Background(), address, h.Timeout) }
	client := http.Client{Transport: at.transport(dial)}
	response, err := client.Get(target.String())
	if err != nil {
		// Unwrap the error, because its wrapper quotes the URL, which may hold a credential.
		return noResponseError(context.Background(), target, errors.Unwrap(err))
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 4096)) // after a read error, evaluate whatever has arrived
	return readiness(response.StatusCode, body)
}

// readiness returns nil if a response from /readyz says that the process is ready. It checks the body as well as the
// status, because many web applications answer every path with 200.
func readiness(status int, body []byte) error {
	text := strings.TrimSpace(string(body))
	switch {
	case status == http.StatusOK && text == "ok":
		return nil
	case status == http.StatusServiceUnavailable && text != "":
		return errors.New("not ready: " + terminalSafe(text))
	}
	return fmt.Errorf("the answer is not a Holdfast node's or agent's, so check the address: %s", excerpt(status, body))
}

// readyURL returns the URL of /readyz for [http[s]://][USER:PASSWORD@]HOST[:PORT][/PATH].
func readyURL(address string) (u url.URL, err error) {
	address = flagvalue.Clean(address)
	u.Scheme = "http"
	if scheme, rest, ok := strings.Cut(address, "://"); ok {
		u.Scheme = strings.ToLower(scheme)
		address = rest
	}
	port := map[string]int{"http": 80, "https": 443}[u.Scheme]
	if port == 0 {
		return u, errors.New("want the node's --http address, or https://HOST:PORT")
	}
	if at := strings.LastIndexByte(address, '@'); at >= 0 { // the credentials are for a proxy in front of the node
		user, password, _ := strings.Cut(address[:at], ":")
		if plain, err := url.PathUnescape(password); err == nil {
			password = plain
		}
		u.User = url.UserPassword(user, password)
		address = address[at+1:]
	}
	host, prefix, _ := strings.Cut(address, "/")
	u.Path = path.Join("/", strings.TrimSuffix(prefix, "readyz"), "readyz")
	u.Host, err = flagvalue.Address(host, port)
	return u, err
}
