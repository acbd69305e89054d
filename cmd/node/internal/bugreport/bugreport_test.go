package bugreport

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cluster/health"
	"holdfast/internal/audit"
)

const mark = "MARK"

func logged(l *Log) string {
	var text strings.Builder
	l.write(&text)
	return text.String()
}

func TestLogKeepsOnlyAllowedTexts(t *testing.T) {
	var l Log
	log := slog.New(l.Handler())
	log.With("node", "n1", "new", mark).Warn("something has happened", "bytes", 7, "took", time.Second, "nothing", nil,
		"user", mark, "list", []string{mark}, "raw", []byte(mark), "error", fmt.Errorf("%s: %w", mark, syscall.ENOSPC), "why", errors.New(mark),
		slog.Group("node", "node", mark))
	log.WithGroup("with").With("member", mark).Info("grouped", "peer", mark)
	log.Debug(mark)
	l.Handler().Handle(t.Context(), slog.NewRecord(time.Now(), slog.LevelInfo, mark, 0)) // as from package log
	got := logged(&l)
	if strings.Contains(got, mark) || strings.Count(got, "\n") != 3 {
		t.Errorf("got\n%s", got)
	}
	for _, want := range []string{`"msg":"something has happened"`, `"node":"n1"`, `"new":"(withheld)"`, `"bytes":7`, `"took":"1s"`, "no space left"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in\n%s", want, got)
		}
	}
}

func TestErrorsOfTheClusterAreKeptWithoutQuotations(t *testing.T) {
	const raft = "holdfast/cluster/internal/consensus"
	for _, test := range []struct{ origin, key, value, want string }{
		{raft, "error", "connection refused", "connection refused"},
		{raft, "error", `restore: key "a\"` + mark + `": too short`, "restore: key (withheld): too short"},
		{raft, "error", `key "` + strings.Repeat(mark, maxTextBytes) + `"`, "key (withheld)"},
		{raft, "new", mark, withheld},
		{"holdfast/resp", "error", mark, withheld},
	} {
		if got := redactAttribute(test.origin, test.key, slog.StringValue(test.value)); got != test.want {
			t.Errorf("%s of %s: got %.80q, want %q", test.key, test.origin, got, test.want)
		}
	}
}

func TestStacksLoseTheirArguments(t *testing.T) {
	got := redactAttribute("holdfast/resp", "stack", slog.StringValue(string(debug.Stack()))).(string)
	if strings.Contains(got, "(0x") || !strings.Contains(got, t.Name()+"(...)") || !strings.Contains(got, "bugreport_test.go:") {
		t.Errorf("got\n%s", got)
	}
}

func FuzzQuotations(f *testing.F) {
	f.Add("plain", 100)
	f.Add("a\"b\\", 9)
	f.Fuzz(func(t *testing.T, key string, length int) {
		text := "key " + strconv.Quote(key)
		text = text[:min(max(length, len(`key "`)), len(text))]
		if got := withoutQuotations(text); got != "key "+withheld {
			t.Errorf("%s became %s", text, got)
		}
	})
}

func TestLogIsBounded(t *testing.T) {
	var l Log
	log := slog.New(l.Handler())
	const lines = 1000
	for i := range lines {
		log.Info("line", "number", i, "node", strings.Repeat("n", 2*maxTextBytes))
	}
	got := logged(&l)
	if len(got) > maxLogBytes || len(got) < maxLogBytes/2 || !strings.Contains(got, fmt.Sprintf(`"number":%d,`, lines-1)) {
		t.Errorf("got %d bytes, want the last lines within %d", len(got), maxLogBytes)
	}
}

// A flood displaces only lines of its own kind, and the others stay in their order.
func TestFloodLeavesOtherLines(t *testing.T) {
	var l Log
	log := slog.New(l.Handler())
	trail := audit.New(log)
	trail.Close() // so that every event has a line, as in a flood that lasts for hours
	log.Info("serving")
	audit.Write(log, audit.OfCluster("n1", "member|admit", slog.String("member", "n4"), slog.String("user", mark)))
	trail.Record(audit.Event{Action: "acl|setuser", Class: audit.Change, Outcome: audit.OK, Client: "the administrator"})
	for i := range 4000 {
		trail.Record(audit.Event{Action: "acl|setuser", Class: audit.Change, Outcome: "NOPERM"})
		trail.Record(audit.Event{Action: "client|unblock", Outcome: audit.OK, NoEffect: true})
		log.Warn("protocol error", "number", i)
	}
	got := logged(&l)
	kept := regexp.MustCompile(`(?s)"serving".*"with":\{"member":"n4"\}.*the administrator.*"number":3999\}\n$`)
	if len(got) > maxLogBytes || len(got) < maxLogBytes-1000 || !kept.MatchString(got) {
		t.Errorf("the log has %d bytes, and begins with %.1000s", len(got), got)
	}
}

func TestFlagsKeepOnlyAllowedTexts(t *testing.T) {
	var flags struct {
		ID, Requirepass, RestoreFrom, New, Unset string
		Join, NewList                            []string
		Level                                    string `enum:"info,warn" default:"warn"`
		Timeout                                  time.Duration
	}
	parser, err := kong.New(&flags, kong.NoDefaultHelp())
	if err != nil {
		t.Fatal(err)
	}
	line := "--id n1 --requirepass 1234 --restore-from s3://a:b@c --new x --join a,b --new-list x --timeout 2s"
	if _, err := parser.Parse(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	const want = "map[id:n1 join:[a b] level:warn new:(withheld) new-list:(withheld) requirepass:(withheld) restore-from:(withheld) timeout:2s unset:]"
	if got := fmt.Sprint(Flags(parser.Model.Flags)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMetricsKeepOnlyAllowedLabels(t *testing.T) {
	got := redactMetrics(`keys{db="0",prefix="a\",db=\"` + mark + `\\"} 3` + "\nup 1\n")
	if want := `keys{db="0",prefix="(withheld)"} 3` + "\nup 1\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFindingsKeepOnlyAllowedSummaries(t *testing.T) {
	got := redactFindings([]health.Finding{
		{Cause: health.MemberDown, Summary: "b is down.", Remedy: mark},
		{Cause: health.PolicyMisfit, Summary: mark},
		{Cause: "new", Summary: mark},
	})
	if len(got) != 3 || got[0].Summary != "b is down." || got[2].Cause != "new" || strings.Contains(fmt.Sprint(got), mark) {
		t.Errorf("got %v", got)
	}
}

// A source that hangs, as in a deadlock, or fails costs only its own file.
func TestCollectIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		report := collect(map[string]source{
			"good":   func(w io.Writer) error { _, err := io.WriteString(w, "content"); return err },
			"hangs":  func(io.Writer) error { <-t.Context().Done(); return nil },
			"broken": func(w io.Writer) error { io.WriteString(w, "half"); return io.ErrUnexpectedEOF },
		})
		archive, err := zip.NewReader(bytes.NewReader(report), int64(len(report)))
		if err != nil || time.Since(begun) != Timeout {
			t.Fatalf("got %v after %v", err, time.Since(begun))
		}
		got := map[string]string{}
		for _, file := range archive.File {
			content, _ := fs.ReadFile(archive, file.Name)
			got[file.Name] = string(content)
		}
		if want := map[string]string{"good": "content", ErrorsFile: "broken: unexpected EOF\nhangs: not ready within 8s\n"}; !maps.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
