package web

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/kit/wait"
)

func TestMetrics(t *testing.T) {
	config := cluster.DefaultConfig()
	config.ID, config.Dir, config.Bus = "n1", t.TempDir(), "127.0.0.1:0"
	config.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	node, err := cluster.Open(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	wait.For(t, node.Ready)
	set := []fsm.Request{{Calls: []fsm.Call{{DB: 3, Args: [][]byte{[]byte("SET"), []byte("k"), []byte("v")}}}}}
	if _, err := node.Write(t.Context(), set, 1<<20); err != nil {
		t.Fatal(err)
	}

	metrics := Metrics(node, resp.New(resp.DefaultConfig(), node, config.Logger), nil, nil)
	wait.For(t, func() error { // some counters follow the reply to the write
		answer := httptest.NewRecorder()
		metrics.ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
		if fault := faultOfMetrics(answer.Body.String()); fault != "" {
			return fmt.Errorf("%s in\n%s", fault, answer.Body)
		}
		return nil
	})
}

func faultOfMetrics(text string) string {
	for _, line := range []string{
		"holdfast_leads 1", "holdfast_has_leader 1", "holdfast_voters 1", "holdfast_pending_writes 0",
		"holdfast_connected_clients 0", "holdfast_total_commands_processed 0", "holdfast_maxmemory_bytes 0", "holdfast_evicted_keys 0",
		"holdfast_digest_index 0", "holdfast_diverged 0", "holdfast_disputed 0",
		"holdfast_failures_tolerated 0", "holdfast_eviction_enabled 0", "# TYPE holdfast_commands_total counter",
		`holdfast_elections_total{cause="crash"} 0`, `holdfast_command_duration_seconds_bucket{kind="read",le="0.001"} 0`,
		`holdfast_session_endings_by_cause_total{cause="new-id"} 0`, `holdfast_keys{db="0"} 0`, `holdfast_keys{db="3"} 1`,
	} {
		if !strings.Contains(text, line+"\n") {
			return "no line " + line
		}
	}
	for _, name := range []string{`elections_total{cause="start"}`, "commit_duration_seconds_count", "fsync_duration_seconds_count"} {
		if !regexp.MustCompile(`(?m)^holdfast_` + name + ` [1-9]`).MatchString(text) {
			return name + " is not above 0"
		}
	}
	if !regexp.MustCompile(`(?m)^holdfast_health{cause="(none|disk_nearly_full)",level="\w+",member="\w*"} 1$`).MatchString(text) {
		return "no verdict"
	}
	// Two clocks are read one after the other, in milliseconds.
	if !regexp.MustCompile(`(?m)^holdfast_clock_skew_seconds{member="n1"} (0|-?0\.001)$`).MatchString(text) {
		return "no skew of the only clock, or too much"
	}
	return ""
}

// Prometheus's client panics on a label that is not UTF-8, and fails the whole scrape if two series are equal.
func TestMetricsOfManyAndOddUsers(t *testing.T) {
	loads := []resp.UserLoad{{User: "a\xff", Commands: 1}, {User: "a\xfe", Commands: 2}, {User: `"a\xff"`, Commands: 3}}
	for i := range 5000 {
		loads = append(loads, resp.UserLoad{User: fmt.Sprint("app", i), InputBytes: 7})
	}
	answer := httptest.NewRecorder()
	collector{"holdfast_", func(m samples) { m.users(loads) }}.handler().ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	text := answer.Body.String()
	if strings.Count(text, "\nholdfast_user_commands_total{") != maxUsers || !strings.Contains(text, `holdfast_user_input_bytes_total{user="app0"} 7`) {
		t.Errorf("want %d users in\n%s", maxUsers, text)
	}
}

// A user without a password accepts any, which must not get a stranger past protected mode.
func TestMetricsWithMadeUpPassword(t *testing.T) {
	n := newWebNode(t, "", false)
	n.acl("SETUSER", "prometheus", "on", ">scrape", "+info")
	n.want(http.StatusOK, "http://"+n.near+"/metrics", "default:anything")
	n.want(http.StatusForbidden, "http://"+n.far+"/metrics", "default:anything")
	n.want(http.StatusOK, "http://"+n.far+"/metrics", "prometheus:scrape")
}
