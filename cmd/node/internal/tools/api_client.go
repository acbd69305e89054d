package tools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/portkind"
	"holdfast/internal/release"
)

// nodeAPI is a client of a node's HTTP API (docs/reference/api.md), with its flags. Subcommands embed it. The flags
// have the same names as a node's, so that a node's environment and settings file configure the tool too.
type nodeAPI struct {
	cli.ClusterFlags
	HTTP        string        `name:"http" help:"Ask the node that has this --http address, instead of finding one through --nodes. Default: ${default}." default:"127.0.0.1:8080" placeholder:"[https://]HOST:PORT"`
	Requirepass string        `hidden:"" placeholder:"PASSWORD"` // the fallback password: see cli.ClusterFlags.Login
	Timeout     time.Duration `env:"-" help:"Give up when the node has not answered for this long." default:"40s"`

	// givesVerdict is set by subcommands whose exit status scripts act on. They never fall back from the default
	// address to the cluster of "holdfast local".
	givesVerdict bool

	minRelease string // if set, nodes of an earlier release among --nodes are skipped

	// nodes caches the resolved --nodes, because resolving reads files that may be pipes. It is nil before the flag is
	// resolved, and stays nil if --http is used instead.
	nodes *cli.Cluster
	at    *endpoint // the node that requests go to; nil until one is found
}

const maxAnswerBytes = 16 << 20

var errForeign = errors.New("the answer is not a Holdfast node's: check --http")

func (a *nodeAPI) cluster(ctx context.Context) (*clusterView, error) {
	view := new(clusterView)
	if err := a.get(ctx, "cluster", &view.raw); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(view.raw, view); err != nil || view.Health.Level == "" {
		return nil, errForeign
	}
	return view, nil
}

// get sends a GET for an API route, and decodes the JSON response into answer. If the node that answered before fails,
// get looks for another one among --nodes.
func (a *nodeAPI) get(ctx context.Context, route string, answer any) (err error) {
	if a.at != nil {
		err = a.call(ctx, http.MethodGet, route, nil, answer)
		if err == nil || a.nodes == nil {
			return err
		}
	}
	a.at, err = a.find(ctx)
	if err != nil {
		return err
	}
	return a.call(ctx, http.MethodGet, route, nil, answer)
}

// usesNodes reports whether the HTTP address has to be discovered through the client addresses in --nodes, rather than
// taken from --http.
func (a *nodeAPI) usesNodes() (bool, error) {
	prefersHTTP, err := a.Prefers("http")
	return err == nil && !prefersHTTP && (len(a.Nodes) > 0 || a.nodes != nil), err
}

// namesSeveral reports whether --nodes is used and lists several nodes, so that it is unpredictable which of them
// answers.
func (a *nodeAPI) namesSeveral() bool {
	uses, _ := a.usesNodes() // errors of usesNodes and Addresses are ignored, because nodeAPI.find reports them
	addresses, _ := a.Addresses()
	return uses && len(addresses) > 1
}

func (a *nodeAPI) find(ctx context.Context) (*endpoint, error) {
	if err := a.replaceDefault(); err != nil {
		return nil, err
	}
	uses, err := a.usesNodes()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	if !uses {
		return namedEndpoint(ctx, &a.ClusterFlags, a.HTTP)
	}
	if a.nodes == nil {
		nodes, err := a.Resolve()
		if err != nil {
			return nil, err
		}
		a.nodes = &nodes
	}
	return firstAnswer(ctx, a.nodes.Server(), func(ctx context.Context, node keycopy.Server) (*endpoint, error) {
		at, err := findEndpoint(ctx, node)
		if err == nil && release.Older(at.release, a.minRelease) {
			return nil, fmt.Errorf("%s runs release %s, and this command needs a node of %s or later", node.URLs[0].Address, terminalSafe(at.release), a.minRelease)
		}
		return at, err
	})
}

// post sends an action to a node's API, at most once, and decodes the JSON response into answer. It first verifies that
// the server is a Holdfast node: most actions return an empty object, which any web application might send, and the
// default port is a common one.
func (a *nodeAPI) post(ctx context.Context, route string, form url.Values, answer any) error {
	var me struct {
		User string
		May  []string
	}
	if err := a.get(ctx, "me", &me); err != nil { // the route "me" needs no ACL permission
		return err
	}
	if me.User == "" || me.May == nil {
		return errForeign
	}
	return a.call(ctx, http.MethodPost, route, form, answer)
}

// call sends one request to the chosen node's API, and decodes the JSON of a successful response into answer.
// The route may end with a query.
func (a *nodeAPI) call(ctx context.Context, method, route string, form url.Values, answer any) error {
	route, query, _ := strings.Cut(route, "?")
	target := a.at.url("api/v1/" + route)
	target.RawQuery = query
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, target.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set(release.Header, a.Release())
	if a.at.user != "" || a.at.password != "" {
		request.SetBasicAuth(cmp.Or(a.at.user, "default"), a.at.password)
	}
	// Use the transport directly, because an http.Client would follow redirects.
	transport := a.at.transport(func(address string) (net.Conn, error) { return dialWithin(ctx, address, a.Timeout) })
	response, err := transport.RoundTrip(request)
	if err != nil {
		return noResponseError(ctx, target, err)
	}
	defer response.Body.Close()
	a.CompareRelease(response.Header.Get(release.Header))
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return fmt.Errorf("read the answer of %s: %w", target.Host, err)
	}
	if response.StatusCode != http.StatusOK {
		return refusal(response.StatusCode, body)
	}
	if err := json.Unmarshal(body, answer); err != nil {
		return errForeign
	}
	return nil
}

// noResponseError turns err, the failure of an HTTP request that got no response, into advice for the operator.
func noResponseError(ctx context.Context, target url.URL, err error) error {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%s refuses the connection: is a node running with --http at that address?", target.Host)
	case portkind.IsTimeout(err):
		return fmt.Errorf("%s has not answered in time", target.Host)
	}
	port := portkind.Port{Address: target.Host, Kind: portkind.HTTP, TLS: target.Scheme == "https"}
	return portkind.Explain(ctx, fmt.Errorf("ask %s: %w", target.Host, err), port)
}

// accessError is a response with the status 401 or 403.
type accessError struct{ error }

// refusal returns the error for an API response whose status is not 200, with advice for the common causes.
func refusal(status int, body []byte) error {
	var answer struct{ Code, Error string }
	err := json.Unmarshal(body, &answer)
	isConsole := err == nil && answer.Code != ""
	text := terminalSafe(answer.Code + " " + answer.Error)
	if !isConsole {
		text = excerpt(status, body)
	}
	switch {
	case status == http.StatusUnauthorized:
		text += " (" + loginAdvice + ")"
	case status == http.StatusForbidden && !isConsole:
		text += " (give --tls or write --http https://HOST:PORT, and give --tls-cert and --tls-key if the node has tls-ca)"
	case status == http.StatusNotFound && isConsole:
		text += " (the node runs an earlier release, which lacks this command; ask an upgraded one with --http)"
	case status == http.StatusNotFound:
		text += " (--http must be a node of release 0.1.0 or later, not an agent)"
	}
	if status == http.StatusUnauthorized || status == http.StatusForbidden {
		return accessError{errors.New(text)}
	}
	return errors.New(text)
}

// excerpt formats the status and the beginning of an unrecognized HTTP response, for an error message.
func excerpt(status int, body []byte) string {
	return terminalSafe(fmt.Sprintf("HTTP %d %.200s", status, strings.TrimSpace(string(body))))
}
