package e2e

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

var writeFixture = flag.String("write-fixture", "", "write this fixture of TestDataFormats before it is checked")

// fixture is a data directory that a release wrote, testdata/formats/NAME.tar.gz, and what that
// release served from it, NAME.txt. A fixture is never rewritten after its release.
type fixture struct {
	name     string
	format   int
	release  string // the commit; "" for the format of this source
	logStore string
}

var fixtures = []fixture{
	{"format1-wal", 1, harness.Format1Release, "wal"},
	{"format1-bolt", 1, harness.Format1Release, "bolt"},
	{"format2", 2, harness.Format2Release, "wal"},
	{"format3", 3, harness.Format3Release, "wal"},
	{"format4", 4, harness.Format4Release, "wal"},
	{"format5", 5, harness.Format5Release, "wal"},
	{"format6", 6, harness.Format6Release, "wal"},
	{"format7", 7, harness.Format7Release, "wal"},
	{"format8", 8, harness.Format8Release, "wal"},
	{"format9", 9, "", "wal"},
}

func (f fixture) path(suffix string) string {
	return filepath.Join("testdata", "formats", f.name+suffix)
}

// The data directory of every release opens with the content that the release served, and keeps it
// through a snapshot, a restart and the rise of the cluster version. The first release's --log-store is accepted as a flag, as a
// variable and in the settings file.
func TestDataFormats(t *testing.T) {
	t.Parallel()
	skipped := len(fixtures) - need.Count(2, len(fixtures)) // `make upgrade` also opens the older formats
	for _, f := range fixtures[skipped:] {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			if *writeFixture == f.name {
				f.write(t)
			}
			want, err := os.ReadFile(f.path(".txt"))
			if err != nil {
				t.Fatal(err)
			}
			c := newSingleNode(t, suite.Binary)
			n, settings := c.Nodes[0], filepath.Join(t.TempDir(), "settings")
			if err := os.WriteFile(settings, []byte("log-store "+f.logStore+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Mkdir(n.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
			tar(t, "-xzf", f.path(".tar.gz"), "-C", n.Dir)
			flags := slices.Clip(n.Flags)
			n.Env = []string{"HOLDFAST_LOG_STORE=" + f.logStore}
			for i, more := range [][]string{{"--log-store", f.logStore}, {"--config", settings}} {
				n.Flags = append(flags, more...)
				conn := startSingleNode(t, c)
				if i > 0 {
					finishUpgrade(t, c)
				}
				wantLines(t, fmt.Sprintf("start %d", i+1), f.content(t, conn), strings.Split(strings.TrimSpace(string(want)), "\n"))
				wait.For(t, func() error { // refused while the node takes a snapshot of its own
					_, err := conn.Do("SAVE")
					return err
				})
				suite.Do(t, conn, "AUTH", "tail", "secret-of-tail")
				conn.Close()
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
			}
			if strings.Contains(n.Log(), "HOLDFAST_LOG_STORE") {
				t.Error("the node objects to HOLDFAST_LOG_STORE")
			}
		})
	}
}

func newSingleNode(t *testing.T, binary string, flags ...string) *harness.Cluster {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir(), Nodes: 1, Plain: true, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	return c
}

func startSingleNode(t *testing.T, c *harness.Cluster) *harness.Conn {
	t.Helper()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	conn, err := c.Nodes[0].Dial()
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func tar(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("tar", args...).CombinedOutput(); err != nil {
		t.Fatalf("tar %v: %v\n%s", args, err, out)
	}
}

func wantLines(t *testing.T, when string, got, want []string) {
	t.Helper()
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("%s: missing    %s", when, line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("%s: unexpected %s", when, line)
		}
	}
}

// content returns a node's state as clients see it, a line for each question. No answer depends on
// the time of day: deadlines are absolute, and none is before the year 2100.
func (f fixture) content(t *testing.T, conn *harness.Conn) (lines []string) {
	t.Helper()
	var last []string
	text := abbreviate(last)
	note := func(question string, reply any) {
		if elements := flatten(reply); !slices.Equal(elements, last) { // format 1 has many equal bitmaps, which are slow to quote
			last, text = elements, abbreviate(elements)
		}
		lines = append(lines, question+": "+text)
	}
	ask := func(args ...string) { note(strings.Join(args, " "), suite.Do(t, conn, args...)) }
	sorted := func(args ...string) []string {
		return slices.Sorted(slices.Values(flatten(suite.Do(t, conn, args...))))
	}
	if f.format >= 4 {
		note("SESSION STATS", f.releasedStats(flatten(suite.Do(t, conn, "SESSION", "STATS"))))
		ask("SESSION", "DROPPED")
	}
	databases, _ := strconv.Atoi(flatten(suite.Do(t, conn, "CONFIG", "GET", "databases"))[1])
	for db := range databases {
		suite.Do(t, conn, "SELECT", strconv.Itoa(db))
		for _, key := range sorted("KEYS", "*") {
			kind := suite.Do(t, conn, "TYPE", key)
			var value []any
			switch kind {
			case "string":
				value = append(value, suite.Do(t, conn, "GET", key))
			case "list":
				value = append(value, suite.Do(t, conn, "LRANGE", key, "0", "-1"))
			case "set":
				value = append(value, strings.Join(sorted("SMEMBERS", key), " "))
			case "zset":
				value = append(value, suite.Do(t, conn, "ZRANGE", key, "0", "-1", "WITHSCORES"))
			case "hash":
				for _, field := range sorted("HKEYS", key) {
					value = append(value, field, suite.Do(t, conn, "HGET", key, field), suite.Do(t, conn, "HPEXPIRETIME", key, "FIELDS", "1", field))
				}
			case "stream":
				value = append(value, suite.Do(t, conn, "XINFO", "STREAM", key, "FULL", "COUNT", "0"))
			default:
				t.Fatalf("%s has the type %v", key, kind)
			}
			note(fmt.Sprintf("db %d, %s %q, deadline %d", db, kind, key, suite.Do(t, conn, "PEXPIRETIME", key)), value)
		}
	}
	suite.Do(t, conn, "SELECT", "0")
	for _, user := range sorted("ACL", "LIST") {
		note("ACL LIST", user)
	}
	ask("CONFIG", "GET", "notify-keyspace-events")
	ask("CONFIG", "GET", "maxmemory-policy")
	ask("SCRIPT", "EXISTS", loadedScript("snapshot"), loadedScript("tail"))
	if f.format >= 2 {
		note("POLICY LIST", f.releasedPolicies(t, conn))
		ask("FUNCTION", "LIST", "WITHCODE")
	}
	return lines
}

// releasedStats leaves out the fields of SESSION STATS that the fixture's release lacked.
func (f fixture) releasedStats(stats []string) (released []any) {
	added := []string{"marks-kept", "marks-lost", "logins-on-new-ids", "logins-on-old-ids", "unmarked-changes", "set-by-hand"}
	for i := 0; i < len(stats); i++ {
		if f.format < 9 && slices.Contains(added, stats[i]) {
			i++
		} else {
			released = append(released, stats[i])
		}
	}
	return released
}

// releasedPolicies returns POLICY LIST as it was before the rise to version 9. That must have narrowed ANONYMOUS evict, which
// the fixtures have on the prefixes that end in :a:.
func (f fixture) releasedPolicies(t *testing.T, conn *harness.Conn) []any {
	all := suite.Do(t, conn, "POLICY", "LIST").([]any)
	hasRisen := f.format < 9 && strings.Contains(suite.Do(t, conn, "INFO", "raft").(string), "raft_cluster_version:9")
	for _, row := range all {
		policy := row.([]any)
		if !hasRisen || policy[1] != "anonymous" || !strings.HasSuffix(policy[0].(string), ":a:") {
			continue
		}
		if policy[2] != "unread" {
			t.Errorf("the rise has left %v", policy)
		}
		policy[2] = "evict"
	}
	return all
}

func abbreviate(elements []string) string {
	text := fmt.Sprintf("%q", elements)
	if len(text) > 700 {
		return fmt.Sprintf("%.40s... SHA-256 %.8x", text, sha256.Sum256([]byte(text)))
	}
	return text
}

// flatten returns the elements of a reply, however they are nested.
func flatten(reply any) (elements []string) {
	list, ok := reply.([]any)
	if !ok && reply != nil {
		return []string{fmt.Sprint(reply)}
	}
	for _, element := range list {
		elements = append(elements, flatten(element)...)
	}
	return elements
}
