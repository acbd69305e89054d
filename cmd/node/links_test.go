package main

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const (
	linkPassword = "password-of-the-link"
	linkSession  = "sess:id-of-the-session"
)

// tapped is a node whose client port and HTTP port are reached through relays.
type tapped struct {
	*harness.Cluster
	resp, http *harness.Relay
}

func startTapped(t *testing.T, flags ...string) (n tapped) {
	n.Cluster = startNodes(t, harness.Config{Nodes: 1}, func(node *harness.Node) []string {
		n.resp, n.http = harness.StartRelay(t, node.Addr), harness.StartRelay(t, node.HTTP)
		node.Password = linkPassword
		return append(flags, "--requirepass", linkPassword, "--announce", n.resp.Addr, "--console-url", "http://"+n.http.Addr)
	})
	_, err := n.Nodes[0].Do("SET", linkSession, "{}")
	must(t, err)
	return n
}

// wantUnreadable checks that something has passed the relays since its last call, and that it has no secret.
func (n tapped) wantUnreadable(t *testing.T, who string) {
	t.Helper()
	recorded := n.resp.Take() + n.http.Take()
	if recorded == "" {
		t.Errorf("%s has not reached the node", who)
	}
	basicAuth := base64.StdEncoding.EncodeToString([]byte("default:" + linkPassword))
	for _, secret := range []string{linkPassword, basicAuth, "sess:", "holdfast_version", "/api/", "/readyz"} {
		if strings.Contains(recorded, secret) {
			t.Errorf("%s: %q was on the wire", who, secret)
		}
	}
}

func TestEveryToolEncryptsNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	tools := allTools(t, s, startSource(t, s))
	node := startTapped(t)
	s = s.with("HOLDFAST_PASSWORD=" + linkPassword)
	for _, tool := range tools {
		if tool.name == "drill" {
			tool.line += " --for 1s"
		}
		o := s.run(t, strings.Fields(tool.line+" --nodes "+node.resp.Addr)...)
		if strings.Contains(o.stderr, "AUTH") || strings.Contains(o.stderr, "connect to") {
			t.Errorf("%s: %s", tool.name, o.stderr)
		}
		node.wantUnreadable(t, tool.name)
	}
	s.want(t, "backup whole --from redis://:"+linkPassword+"@"+node.resp.Addr, 0, "")
	node.wantUnreadable(t, "backup with a URL")
	s.want(t, "member list --http "+node.http.Addr, 0, "")
	node.wantUnreadable(t, "member list with --http")
}

func TestAgentEncryptsNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	ca, err := harness.NewCA(s.dir, "ca")
	must(t, err)
	cert, key, err := ca.Issue(filepath.Join(s.dir, "node"), "db", 24*time.Hour)
	must(t, err)
	certificate := "--tls-cert " + cert + " --tls-key " + key
	for name, flags := range map[string]string{
		"without a certificate":       "",
		"with a certificate":          certificate,
		"with client certificates":    certificate + " --tls-ca " + ca.File,
		"with a separate port for it": fmt.Sprint(certificate, " --tls-listen 127.0.0.1:", s.base+1),
	} {
		node := startTapped(t, strings.Fields(flags)...)
		path, err := binary()
		must(t, err)
		address := fmt.Sprint("127.0.0.1:", s.base+2)
		agent := harness.NewProcess("agent", address, s.dir, path, "agent", "--listen", address, "--nodes", node.resp.Addr, "--password", linkPassword)
		must(t, agent.Start())
		must(t, agent.WaitServing(wait.Timeout))
		wait.Until(t, "the agent to read the session", func() bool {
			value, _ := agent.Do("GET", linkSession)
			return value == "{}"
		})
		agent.Kill()
		node.wantUnreadable(t, "the agent of a node "+name)
	}
}

// Clients choose for themselves, and are told the same addresses either way.
func TestClientsOfASelfMadeCertificateNoRace(t *testing.T) {
	t.Parallel()
	node := startTapped(t)
	ask := func(conn *harness.Conn, err error) string {
		must(t, err)
		defer conn.Close()
		replies, err := conn.Pipeline([]string{"AUTH", linkPassword}, []string{"CONFIG", "GET", "tls-port"},
			[]string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"})
		must(t, err)
		return fmt.Sprint(replies)
	}
	want := "[OK [tls-port 0] [" + strings.Replace(node.resp.Addr, ":", " ", 1) + "]]"
	wait.Until(t, "a plaintext client to get "+want, func() bool { return ask(harness.Dial(node.resp.Addr)) == want })
	if !strings.Contains(node.resp.Take(), linkPassword) {
		t.Error("the relay has not recorded a plaintext client")
	}
	secure, err := tls.Dial("tcp", node.resp.Addr, &tls.Config{InsecureSkipVerify: true})
	must(t, err)
	if got := ask(harness.NewConn(secure), nil); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	node.wantUnreadable(t, "a TLS client")
}
