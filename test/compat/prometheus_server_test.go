//go:build long

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// prometheus is a real server with the project's rules.
type prometheus struct {
	t       *testing.T
	address string
}

func monitoringFile(t *testing.T, name string) []byte {
	text, err := os.ReadFile(filepath.Join(harness.Root(), "scripts", "monitoring", name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func startPrometheus(t *testing.T, c *harness.Cluster) prometheus {
	var nodes []string
	for _, n := range c.Nodes {
		nodes = append(nodes, n.HTTP)
	}
	dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", c.Base+1008)
	for name, text := range map[string][]byte{
		"alerts.yml": regexp.MustCompile(`for: \d+m`).ReplaceAll(monitoringFile(t, "alerts.yml"), []byte("for: 3s")),
		"prometheus.yml": fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yml]
scrape_configs:
  - {job_name: holdfast, static_configs: [{targets: ["%s"]}]}
  - {job_name: holdfast-agent, static_configs: [{targets: ["%s"]}]}
`, strings.Join(nodes, `", "`), suite.AgentHTTP(c)),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	server := harness.NewProcess("prometheus", address, dir, "prometheus", "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if server.Kill(); t.Failed() {
			t.Logf("log of Prometheus:\n%s", server.Log())
		}
	})
	return prometheus{t, address}
}

type sample struct {
	Metric map[string]string
	Value  [2]any // time, number as a string
}

// query returns the samples that are numbers.
func (p prometheus) query(expression string) ([]sample, error) {
	body, err := suite.Fetch("http://"+p.address+"/api/v1/query?query="+url.QueryEscape(expression), http.StatusOK)
	if err != nil {
		return nil, err
	}
	var answer struct{ Data struct{ Result []sample } }
	err = json.Unmarshal([]byte(body), &answer)
	return slices.DeleteFunc(answer.Data.Result, func(s sample) bool { return s.Value[1] == "NaN" }), err
}

func (p prometheus) wantData(expression string) {
	p.t.Helper()
	wait.For(p.t, func() error {
		if samples, err := p.query(expression); err != nil || len(samples) == 0 {
			return fmt.Errorf("no data for %s: %v", expression, err)
		}
		return nil
	})
}

// wantAlerts waits until exactly these alerts fire, in alphabetical order, and no other is pending. How full the
// machine's disk is, is not up to the test. The rules on latency and errors are left to alerts_test.yml, because each of
// this test's failovers stays in their window of five minutes.
func (p prometheus) wantAlerts(want ...string) {
	p.t.Helper()
	wait.For(p.t, func() error {
		samples, err := p.query(`count by (alertname, alertstate) (ALERTS{alertname!~"HoldfastDiskNearlyFull|.*LatencyHigh|.*CommandsFail"})`)
		var got []string
		for _, s := range samples {
			got = append(got, strings.TrimPrefix(s.Metric["alertname"], "Holdfast")+strings.TrimPrefix(s.Metric["alertstate"], "firing"))
		}
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("got the alerts %v, want %v: %v", got, want, err)
		}
		return nil
	})
}

func TestPrometheus(t *testing.T) {
	need.Programs(t, "prometheus")
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), "node", 90*24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c := suite.Start(t, "--tls-cert", cert, "--tls-key", key, "--election-timeout", "2s")
	agent := suite.StartAgent(t, c, 1, "--http", suite.AgentHTTP(c))
	suite.MustDo(t, agent, "CONFIG", "SET", "maxmemory", "4mb")
	p := startPrometheus(t, c)
	p.wantData("count(count_over_time(up[1m]) > 5 and up == 1) == 4")
	p.wantAlerts()

	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	leader.Kill()
	p.wantAlerts("MemberUnreachable", "NoFailureTolerance", "NodeDown")
	p.wantData(`holdfast_elections_total{cause="crash"} == 1`)

	client, value := suite.DialNode(t, agent), strings.Repeat("v", 16<<10)
	for i := 0; err == nil && i < 1000; i++ {
		_, err = client.Do("SET", fmt.Sprint(i), value)
	}
	if err == nil || !strings.Contains(err.Error(), "OOM") {
		t.Fatalf("filling the memory: got %v, want OOM", err)
	}
	p.wantAlerts("MemberUnreachable", "MemoryFull", "NoFailureTolerance", "NodeDown")

	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(monitoringFile(t, "dashboard.json"), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	variables := strings.NewReplacer("$job", "holdfast", "$__rate_interval", "5m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			p.wantData(variables.Replace(target.Expr))
		}
	}

	suite.MustDo(t, agent, "FLUSHALL")
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	p.wantAlerts()

	if leader, err = c.Leader(); err == nil {
		err = leader.Pause()
	}
	if err != nil {
		t.Fatal(err)
	}
	p.wantData(`holdfast_elections_total{cause="silence"} == 1`)

	for _, n := range c.Nodes {
		n.Kill()
	}
	p.wantAlerts("AgentWithoutNode", "NoLeader", "NodeDown")
}
