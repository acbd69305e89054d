package web

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// farListener says that its clients are on another machine.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

func (l farListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return farConn{nc}, nil
}

const maxConns = 200

// webNode is a node that serves HTTP, with and without TLS at the same port.
type webNode struct {
	t         *testing.T
	node      *cluster.Node
	near, far string // addresses
	client    *http.Client
}

func newWebNode(t *testing.T, password string, withTLS bool) *webNode {
	config := cluster.DefaultConfig()
	config.ID, config.Dir, config.Bus = "n1", t.TempDir(), "127.0.0.1:0"
	log := slog.New(slog.DiscardHandler)
	config.Logger = log
	node, err := cluster.Open(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	cfg := resp.DefaultConfig()
	cfg.RequirePass = password
	server := resp.New(cfg, node, log)
	t.Cleanup(func() { server.Close() })
	node.Listen(server)

	n := &webNode{t: t, node: node, client: &http.Client{Timeout: wait.Timeout}}
	t.Cleanup(n.client.CloseIdleConnections)
	var secure certs.Source
	if withTLS {
		dir := t.TempDir()
		ca, err := harness.NewCA(dir, "ca")
		if err != nil {
			t.Fatal(err)
		}
		var files certs.Files
		if files.Cert, files.Key, err = ca.Issue(dir+"/node", "node", time.Hour); err != nil {
			t.Fatal(err)
		}
		if secure, err = files.Open(log); err != nil {
			t.Fatal(err)
		}
		roots, err := pemfile.Pool(ca.File)
		if err != nil {
			t.Fatal(err)
		}
		n.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	}
	httpServer := NewServer(Handler(node, server, secure, nil, true), log, maxConns)
	httpServer.ReadHeaderTimeout, httpServer.ReadTimeout = 0, 0 // so that a silent connection ends only if it is displaced
	t.Cleanup(func() { httpServer.Close() })
	for _, address := range []*string{&n.near, &n.far} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		*address = l.Addr().String()
		if address == &n.far {
			l = farListener{l}
		}
		if withTLS {
			l = certs.Port{TLS: secure.Select(certs.Configs.ForHTTP), SelfMade: new(tls.Config)}.Wrap(l)
		}
		go httpServer.Serve(l)
	}
	wait.For(t, node.Ready)
	return n
}

func (n *webNode) acl(words ...string) {
	n.t.Helper()
	var args [][]byte
	for _, word := range append([]string{"ACL"}, words...) {
		args = append(args, []byte(word))
	}
	replies, err := n.node.Write(n.t.Context(), []fsm.Request{{Calls: []fsm.Call{{Args: args}}}}, 0)
	if err != nil || replies[0].IsError() {
		n.t.Fatalf("%v: %s, %v", words, replies, err)
	}
}

// want asks for a page with "user:password" or "", and compares the status.
func (n *webNode) want(status int, url, login string) {
	n.t.Helper()
	request, err := http.NewRequest("GET", url, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	if name, password, ok := strings.Cut(login, ":"); ok {
		request.SetBasicAuth(name, password)
	}
	response, err := n.client.Do(request)
	if err != nil {
		n.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != status || (status == http.StatusUnauthorized) != (response.Header.Get("WWW-Authenticate") != "") {
		n.t.Errorf("%s as %q: %s, want %d: %.200s", url, login, response.Status, status, text)
	}
}

var userPages = []string{"/status", "/metrics", "/debug/pprof/"}

// Without a password, HTTP serves the clients that protected mode lets in.
func TestHTTPWithoutPassword(t *testing.T) {
	n := newWebNode(t, "", false)
	for _, page := range []string{"/healthz", "/readyz"} {
		n.want(http.StatusOK, "http://"+n.near+page, "")
		n.want(http.StatusOK, "http://"+n.far+page, "")
	}
	for _, page := range userPages {
		n.want(http.StatusOK, "http://"+n.near+page, "")
		n.want(http.StatusForbidden, "http://"+n.far+page, "")
	}
}

// With a password, strangers can ask only whether the node is ready.
func TestHTTPUsers(t *testing.T) {
	n := newWebNode(t, "secret", true)
	n.acl("SETUSER", "prometheus", "on", ">scrape", "+info")
	n.acl("SETUSER", "app", "on", ">app", "~*", "+@all", "-@dangerous")
	n.want(http.StatusOK, "http://"+n.far+"/readyz", "")
	n.want(http.StatusOK, "https://"+n.far+"/healthz", "")
	for _, page := range userPages {
		for _, base := range []string{"http://" + n.near, "https://" + n.far} {
			n.want(http.StatusUnauthorized, base+page, "")
			n.want(http.StatusUnauthorized, base+page, "default:wrong")
			n.want(http.StatusOK, base+page, "default:secret")
			n.want(http.StatusOK, base+page, ":secret")
			n.want(http.StatusForbidden, base+page, "app:app")
		}
		n.want(http.StatusForbidden, "http://"+n.far+page, "default:secret") // without TLS
	}
	n.want(http.StatusOK, "https://"+n.far+"/metrics", "prometheus:scrape")
	n.want(http.StatusForbidden, "https://"+n.far+"/debug/pprof/", "prometheus:scrape")
}

// Silent connections do not keep health checks out.
func TestHTTPStrangers(t *testing.T) {
	n := newWebNode(t, "", true)
	n.want(http.StatusOK, "http://"+n.near+"/status", "")
	var silent []net.Conn
	for i := range maxConns + 100 {
		nc, err := net.Dial("tcp", n.near)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if i%2 == 0 {
			io.WriteString(nc, "\x16") // half of them begin with TLS
		}
		silent = append(silent, nc)
	}
	n.want(http.StatusOK, "http://"+n.far+"/readyz", "")
	for i, nc := range silent[:100] {
		nc.SetReadDeadline(time.Now().Add(wait.Timeout))
		if _, err := nc.Read(make([]byte, 1)); err == nil || strings.Contains(err.Error(), "timeout") {
			t.Fatalf("connection %d is still open: %v", i, err)
		}
	}
}
