//go:build long

package compat

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

func TestAlertRules(t *testing.T) {
	need.Programs(t, "promtool")
	for _, args := range [][]string{{"check", "rules", "--lint-fatal", "alerts.yml"}, {"test", "rules", "alerts_test.yml"}} {
		promtool := exec.Command("promtool", args...)
		promtool.Dir = filepath.Join(harness.Root(), "scripts", "monitoring")
		if out, err := promtool.CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// releasedNames break Prometheus's conventions, and stay for those who use them.
var releasedNames = []string{"holdfast_tls_certificate_days_left", "holdfast_peer_certificate_days_left"}

func lintMetrics(t *testing.T, text string) {
	t.Helper()
	promtool := exec.Command("promtool", "check", "metrics")
	promtool.Stdin = strings.NewReader(text)
	out, err := promtool.CombinedOutput()
	if err != nil && len(out) == 0 {
		t.Error(err)
	}
	for line := range strings.Lines(string(out)) {
		if name, _, _ := strings.Cut(line, " "); !slices.Contains(releasedNames, name) {
			t.Errorf("promtool check metrics: %s", line)
		}
	}
}

func TestMetricsOfNodeAndAgent(t *testing.T) {
	need.Programs(t, "promtool")
	c := suite.Start(t)
	address := suite.AgentHTTP(c)
	agent := suite.StartAgent(t, c, 1, "--http", address)
	get := func(login, path string, status int) (body string) {
		t.Helper()
		wait.For(t, func() (err error) {
			body, err = suite.Fetch("http://"+login+address+path, status)
			return err
		})
		return body
	}
	awaitMetric := func(line string) (text string) {
		t.Helper()
		wait.For(t, func() error {
			if text = get("", "/metrics", http.StatusOK); !regexp.MustCompile("(?m)^" + line + "$").MatchString(text) {
				return fmt.Errorf("no line %s in\n%s", line, text)
			}
			return nil
		})
		return text
	}
	get("", "/readyz", http.StatusOK)
	suite.MustDo(t, agent, "SET", "k", "v")
	awaitMetric("holdfast_agent_has_node 1")
	awaitMetric(`holdfast_agent_node_distance_seconds{node="n\d"} [\d.]*[1-9].*`)
	lintMetrics(t, awaitMetric(`holdfast_agent_command_duration_seconds_count{kind="write"} 1`))
	text, err := suite.Fetch("http://"+c.Nodes[0].HTTP+"/metrics", http.StatusOK)
	if err != nil {
		t.Fatal(err)
	}
	lintMetrics(t, text)

	suite.MustDo(t, agent, "ACL", "SETUSER", "prometheus", "on", ">scrape", "+info")
	suite.MustDo(t, agent, "ACL", "SETUSER", "app", "on", ">app", "+get")
	get("prometheus:scrape@", "/metrics", http.StatusOK)
	get("app:app@", "/metrics", http.StatusForbidden)
	get("prometheus:wrong@", "/metrics", http.StatusUnauthorized)

	for _, n := range c.Nodes {
		n.Kill()
	}
	get("", "/readyz", http.StatusServiceUnavailable)
	get("", "/healthz", http.StatusOK)
	awaitMetric("holdfast_agent_has_node 0")
	awaitMetric(`holdfast_agent_failovers_total [1-9]\d*`)
}
