package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// awaitNotReady waits until the status, the console's list and the metrics all say that the only agent cannot serve.
func awaitNotReady(t *testing.T, n *harness.Node, trouble, reason string) {
	t.Helper()
	awaitAnswer(t, n, "status", 0, "The agent on "+hostName(t)+" cannot serve: "+reason, "Agents: none serves. Besides: 1 not-ready.")
	awaitAnswer(t, n, "status --json", 0, `"level": "warning"`, `"cause": "agent_not_ready"`, `"trouble": "`+trouble+`"`)
	awaitPage(t, "http://"+n.HTTP+"/api/v1/agents", http.StatusOK, `"counts":{"not-ready":1}`, `"reason":"`+reason)
	awaitMetrics(t, n, `cause="agent_not_ready"`)
}

func awaitPage(t *testing.T, url string, status int, want ...string) {
	t.Helper()
	wait.For(t, func() error {
		body, err := suite.Fetch(url, status)
		if err != nil {
			return err
		}
		return lacks(body, want)
	})
}

// shortDir returns a temporary directory whose path leaves room for the name of a Unix socket.
func shortDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func TestAgentWithoutSocketFileIsNamed(t *testing.T) {
	t.Parallel()
	c := unstarted(t, 1)
	must(t, c.Start())
	socket := filepath.Join(shortDir(t), "socket")
	agent := suite.StartAgent(t, c, 1, "--unix-socket", socket, "--http", suite.AgentHTTP(c))
	must(t, os.Remove(socket))
	awaitPage(t, "http://"+suite.AgentHTTP(c)+"/readyz", http.StatusServiceUnavailable, "Unix socket was deleted")
	awaitNotReady(t, c.Nodes[0], "socket_gone", "the file of its Unix socket was deleted or replaced")

	must(t, agent.Stop())
	must(t, agent.Start())
	awaitAnswer(t, c.Nodes[0], "status", 0, "Healthy", "Agents: 1 of release ")
}

// The agent can send no request, so the node recognizes it by its handshakes.
func TestAgentWithExpiredCertificateIsNamed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	must(t, err)
	caFile := filepath.Join(dir, "ca.crt")
	nodeCert, nodeKey, err := ca.Issue(filepath.Join(dir, "node"), "node", 30*24*time.Hour)
	must(t, err)
	cert, key, err := ca.Issue(filepath.Join(dir, "agent"), "agent", time.Hour)
	must(t, err)
	c := unstarted(t, 1, "--tls-cert", nodeCert, "--tls-key", nodeKey, "--tls-ca", caFile)
	must(t, c.Start())
	node := c.Nodes[0]
	agent := suite.StartAgent(t, c, 1, "--tls", "--tls-ca", caFile, "--tls-cert", cert, "--tls-key", key, "--http", suite.AgentHTTP(c))

	must(t, agent.Stop())
	_, _, err = ca.Issue(filepath.Join(dir, "agent"), "agent", -time.Minute)
	must(t, err)
	must(t, agent.Start())
	awaitPage(t, "http://"+suite.AgentHTTP(c)+"/readyz", http.StatusServiceUnavailable, "does not accept its certificate")
	status := "status --tls --tls-ca " + caFile + " --tls-cert " + nodeCert + " --tls-key " + nodeKey
	awaitAnswer(t, node, status, 0, "The agent on "+hostName(t)+" cannot serve: its TLS handshakes fail because of a certificate")

	_, _, err = ca.Issue(filepath.Join(dir, "agent"), "agent", time.Hour)
	must(t, err)
	awaitAnswer(t, node, status, 0, "Agents: 1 of release ")
}
