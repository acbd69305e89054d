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
	"path"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/cli"
)

// nodeAPI is a client of the console's API (docs/reference/api.md). Its flags have the names of a node's, so that a node's
// environment and settings file serve it too.
type nodeAPI struct {
	Config      string `help:"Take the http, requirepass and TLS settings from a node's settings file." placeholder:"FILE"`
	HTTP        string `name:"http" help:"Ask the node that has this --http address. Any node will do. Default: ${default}." default:"127.0.0.1:8080" placeholder:"[https://]HOST:PORT"`
	User        string `help:"Log in as this ACL user. Default: ${default}." default:"default" placeholder:"NAME"`
	Password    string `help:"Log in with this password. Prefer the variable, because flags are visible in the process list. Default: for the default user, the node's requirepass setting." placeholder:"PASSWORD"`
	Requirepass string `hidden:"" placeholder:"PASSWORD"`
	cli.ClientTLS
	Timeout time.Duration `env:"-" help:"Give up when the node has not answered for this long." default:"40s"`
}

const maxAnswerBytes = 16 << 20

var errForeign = errors.New("the answer is not a Holdfast node's: check --http")

func (a *nodeAPI) cluster() (*clusterView, error) {
	view := new(clusterView)
	if err := a.get("cluster", &view.raw); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(view.raw, view); err != nil || view.Health.Level == "" {
		return nil, errForeign
	}
	return view, nil
}

func (a *nodeAPI) get(route string, answer any) error {
	return a.call(http.MethodGet, route, nil, answer)
}

// post asks a node for an action. It first makes sure that a node is there: the answer to most actions is an empty object,
// which any web application might send, and the default port is a common one.
func (a *nodeAPI) post(route string, form url.Values, answer any) error {
	var me struct {
		User string
		May  []string
	}
	if err := a.get("me", &me); err != nil { // it needs no right
		return err
	}
	if me.User == "" || me.May == nil {
		return errForeign
	}
	return a.call(http.MethodPost, route, form, answer)
}

// call decodes the JSON of a successful response into answer.
func (a *nodeAPI) call(method, route string, form url.Values, answer any) error {
	target, err := a.url(route)
	if err != nil {
		return fmt.Errorf("--http: %w", err)
	}
	secure, err := a.TLSConfig(target.Scheme + "://")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, target.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	a.authenticate(request)
	transport := http.Transport{TLSClientConfig: secure, DisableKeepAlives: true} // an http.Client would follow a redirect
	response, err := transport.RoundTrip(request)
	if err != nil {
		return unanswered(target.Host, err)
	}
	defer response.Body.Close()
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

func (a *nodeAPI) authenticate(request *http.Request) {
	password := a.Password
	if a.User == "default" {
		password = cmp.Or(password, a.Requirepass)
	}
	if password != "" || a.User != "default" {
		request.SetBasicAuth(a.User, password)
	}
}

// unanswered adds the usual cause to the error of a request that got no response.
func unanswered(host string, err error) error {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("%w: is a node running with --http at that address?", err)
	}
	return fmt.Errorf("ask %s, which must be a node's HTTP port: %w", host, err)
}

// url turns the address of a node, which may be one to listen on, into that of a route.
func (a *nodeAPI) url(route string) (url.URL, error) {
	u, err := readyURL(a.HTTP)
	if err != nil {
		return u, err
	}
	if u.User != nil {
		return u, errors.New("an address takes no user or password: set --user and HOLDFAST_PASSWORD")
	}
	if host := u.Hostname(); host == "" || net.ParseIP(host).IsUnspecified() {
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	}
	u.Path = path.Join(path.Dir(u.Path), "api/v1", route)
	return u, nil
}

// refusal returns the error for a response other than 200.
func refusal(status int, body []byte) error {
	var answer struct{ Code, Error string }
	err := json.Unmarshal(body, &answer)
	isConsole := err == nil && answer.Code != ""
	text := inert(answer.Code + " " + answer.Error)
	if !isConsole {
		text = excerpt(status, body)
	}
	switch {
	case status == http.StatusUnauthorized:
		text += " (set HOLDFAST_PASSWORD, or give the node's --config)"
	case status == http.StatusForbidden && !isConsole:
		text += " (write --http https://HOST:PORT, and give --tls-cert and --tls-key if the node has tls-ca)"
	case status == http.StatusNotFound && isConsole:
		text += " (the node runs an earlier release, which lacks this command; ask an upgraded one with --http)"
	case status == http.StatusNotFound:
		text += " (--http must be a node of release 0.1.0 or later, not an agent)"
	}
	return errors.New(text)
}

// excerpt shows a response of which nothing is known.
func excerpt(status int, body []byte) string {
	return inert(fmt.Sprintf("HTTP %d %.200s", status, strings.TrimSpace(string(body))))
}
