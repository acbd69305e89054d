package main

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
)

// nodeAPI is a client of the console's API (docs/reference/api.md). Its flags have the names of a node's, so that a node's
// environment and settings file serve it too.
type nodeAPI struct {
	Config      string `help:"A node's settings file, for its http, requirepass and TLS settings." placeholder:"FILE"`
	HTTP        string `name:"http" help:"The --http address of any node. Default: ${default}." default:"127.0.0.1:8080" placeholder:"[https://]HOST:PORT"`
	User        string `help:"ACL user. Default: ${default}." default:"default" placeholder:"NAME"`
	Password    string `help:"Password of --user. Prefer the variable. Default: for the default user, the node's requirepass setting." placeholder:"PASSWORD"`
	Requirepass string `hidden:"" placeholder:"PASSWORD"`
	clientTLS
	Timeout time.Duration `env:"-" help:"Give up when the node has not answered for this long." default:"40s"`
}

const maxAnswerBytes = 16 << 20

func (a *nodeAPI) cluster() (*clusterView, error) {
	body, err := a.call(http.MethodGet, "cluster", nil)
	if err != nil {
		return nil, err
	}
	view := &clusterView{raw: body}
	if json.Unmarshal(body, view) != nil || view.Health.Level == "" {
		return nil, errors.New("the answer is not a Holdfast node's: check --http")
	}
	return view, nil
}

// call returns the body of a successful answer.
func (a *nodeAPI) call(method, route string, form url.Values) ([]byte, error) {
	target, err := a.url(route)
	if err != nil {
		return nil, fmt.Errorf("--http: %w", err)
	}
	secure, err := a.config(target.Scheme + "://")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), a.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, target.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	password := a.Password
	if a.User == "default" {
		password = cmp.Or(password, a.Requirepass)
	}
	if password != "" || a.User != "default" {
		request.SetBasicAuth(a.User, password)
	}
	// Not an http.Client, which would follow a redirect.
	response, err := (&http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}).RoundTrip(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil, fmt.Errorf("%w: is a node running with --http at that address?", err)
	} else if err != nil {
		return nil, fmt.Errorf("ask %s, which must be a node's HTTP port: %w", target.Host, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return nil, fmt.Errorf("read the answer of %s: %w", target.Host, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, refusal(response.StatusCode, body)
	}
	return body, nil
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

func refusal(status int, body []byte) error {
	var answer struct{ Code, Error string }
	if json.Unmarshal(body, &answer) != nil || answer.Code == "" {
		answer.Code, answer.Error = fmt.Sprintf("HTTP %d", status), fmt.Sprintf("%.200s", strings.TrimSpace(string(body)))
	}
	text := inert(answer.Code + " " + answer.Error)
	switch status {
	case http.StatusUnauthorized:
		text += " (set HOLDFAST_PASSWORD, or give the node's --config)"
	case http.StatusNotFound:
		text += " (--http must be a node of version 0.1.0 or later, not an agent)"
	}
	return errors.New(text)
}
