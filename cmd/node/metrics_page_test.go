package main

import (
	"log/slog"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/agent"
	"holdfast/cluster/status"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/certs"
	"holdfast/cmd/node/internal/web"
	"holdfast/resp"
	"holdfast/test/kit/golden"
	"holdfast/test/kit/wait"
)

// The page lists what a member of a two-node cluster exports, and the numbers that only some
// states have.
func TestMetricsPage(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has the metrics of disk space")
	}
	t.Parallel()
	rows, inInfo := map[string]string{}, map[string]bool{}
	full := status.Status{CertificateExpires: time.Now(), Consistency: status.Consistency{Agreed: time.Now()}}
	for _, n := range full.Numbers() {
		name := "holdfast_" + n.Name
		inInfo[name] = true
		rows[name] = golden.Row("`"+name+"`", n.Help)
	}
	family := regexp.MustCompile(`(?m)^# HELP (holdfast_\w+) (.*)\n# TYPE \w+ (\w+)\n\w+(?:\{(\w+)=)?`)
	for _, found := range family.FindAllStringSubmatch(scrapeMember(t), -1) {
		name, help, kind, label := found[1], found[2], found[3], found[4]
		if label == "le" {
			label = ""
		} else if label == "goversion" {
			label += ",version"
		} else if name == "holdfast_health" {
			label += ",level,member"
		}
		if label != "" {
			label = "{" + label + "}"
		}
		if kind != kindByName(name) {
			t.Errorf("%s is a %s, but the page says that such a name is a %s's", name, kind, kindByName(name))
		}
		rows[name] = golden.Row("`"+name+label+"`", help)
	}
	wantDeclaredMetrics(t, rows)

	var info, node, agents string
	var shared []string
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		rest, ofAgent := strings.CutPrefix(name, "holdfast_agent_")
		switch {
		case inInfo[name]:
			info += rows[name]
		case !ofAgent:
			node += rows[name]
		case rows["holdfast_"+rest] == strings.Replace(rows[name], "agent_", "", 1):
			shared = append(shared, "`"+name+"`")
		default:
			agents += rows[name]
		}
	}
	header := golden.Header("Metric", "Meaning")
	golden.Reference(t, "metrics.md", metricsIntro+"\n## Nodes\n"+header+node+
		"\n## Nodes, also in INFO\n\n`INFO raft` has these with the prefix `raft_` instead of `holdfast_`.\n"+header+info+
		"\n## Agents\n"+header+agents+"\nAs for a node: "+strings.Join(shared, ", ")+".\n")
}

const metricsIntro = "With `--http`, nodes and agents [serve](../operate/monitor.md) these at `/metrics`, beside the Prometheus client's `go_*` and\n" +
	"`process_*`. Names that end in `_total` are counters, those in `_duration_seconds` histograms, and the rest gauges.\n" +
	"Counters restart with the process, and those of commands and connections, except by user, also with `CONFIG RESETSTAT`.\n"

// kindByName is the rule that metricsIntro states.
func kindByName(name string) string {
	switch {
	case strings.HasSuffix(name, "_total"):
		return "counter"
	case strings.HasSuffix(name, "_duration_seconds"):
		return "histogram"
	}
	return "gauge"
}

// wantDeclaredMetrics finds metrics in the source that are exported in no state that the page covers.
func wantDeclaredMetrics(t *testing.T, rows map[string]string) {
	nameAndHelp := regexp.MustCompile(`[({]"([a-z_]+)", "[A-Z]`)
	for _, file := range []string{"internal/web/metrics.go", "internal/web/metrics_samples.go", "../../cluster/status/status.go"} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range nameAndHelp.FindAllStringSubmatch(string(source), -1) {
			if rows["holdfast_"+found[1]] == "" {
				t.Errorf("%s declares %s: make TestMetricsPage reach a state that exports it", file, found[1])
			}
		}
	}
}

// scrapeMember returns /metrics of a node that has a peer and a certificate for clients, and that of an agent.
func scrapeMember(t *testing.T) string {
	logger := slog.New(slog.DiscardHandler)
	open := func(id string, join ...string) *cluster.Node {
		config := cluster.DefaultConfig()
		config.ID, config.Dir, config.Bus, config.Join, config.Logger = id, t.TempDir(), "127.0.0.1:0", join, logger
		node, err := cluster.Open(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { node.Close() })
		return node
	}
	node := open("n1")
	wait.For(t, node.Ready)
	open("n2", node.Status().Members[0].Bus)
	wait.Until(t, "a second voter", func() bool { return node.Status().Voters == 2 })

	answer := httptest.NewRecorder()
	secure := func() certs.Configs { return certs.Configs{} }
	server, request := resp.New(resp.DefaultConfig(), node, logger), httptest.NewRequest("GET", "/metrics", nil)
	defer server.Close()
	serveOneClient(t, server)
	schedule, err := backups.NewSchedule(backups.Config{To: t.TempDir(), Every: time.Hour, Keep: 1, LogEvery: time.Hour}, logger)
	if err != nil {
		t.Fatal(err)
	}
	schedule.Start(node)()
	web.Metrics(node, server, secure, schedule).ServeHTTP(answer, request)
	web.AgentMetrics(func() agent.Health { return agent.Health{} }, server).ServeHTTP(answer, request)
	return answer.Body.String()
}

// serveOneClient lets a client connect, so that an ACL user has a load.
func serveOneClient(t *testing.T, server *resp.Server) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(l)
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	wait.Until(t, "a user with a load", func() bool { return len(server.LoadByUser()) > 0 })
}
