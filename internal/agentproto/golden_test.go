package agentproto

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

// readGolden returns the recorded bytes by label. It adds the parts of some messages that have decoders of their own.
func readGolden(t testing.TB) map[string][]byte {
	text, err := os.ReadFile("testdata/golden.txt")
	if err != nil {
		t.Fatal(err)
	}
	golden := map[string][]byte{}
	for line := range strings.Lines(string(text)) {
		label, quoted, _ := strings.Cut(strings.TrimSpace(line), " ")
		if label == "" || label == "#" {
			continue
		}
		message, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatalf("%s: %v", label, err)
		}
		golden[label] = slices.Clip([]byte(message))
	}
	golden["TOUCH/answer/part"], golden["TOUCH/logged/answer/part"] = golden["TOUCH/answer"][2:], golden["TOUCH/logged/answer"][2:]
	golden["PUBLISH/part"], golden["PUBLISH/shard/part"] = golden["PUBLISH"][35:], golden["PUBLISH/shard"][35:]
	for _, label := range []string{"LISTEN/changes", "LISTEN/all-changed"} {
		event, _ := DecodeEvent(golden[label])
		golden[label+"/part"] = event.Body()
	}
	return golden
}

func callsOf(line string) []fsm.Call { return []fsm.Call{{Args: bytes.Fields([]byte(line))}} }

func repliesOf(reply string) []fsm.Reply { return []fsm.Reply{fsm.Reply(reply)} }

func settingsOf(touched string) []Setting {
	return []Setting{
		{"node-query-buffer-bytes", "50331392"}, {"node-max-arguments", "1048576"}, {"node-max-inline-bytes", "65536"},
		{"node-pubsub-hard-bytes", "33554432"}, {"proto-max-bulk-len", "33554432"},
		{"client-output-buffer-limit", "normal 0 0 0 slave 0 0 0 pubsub 33554432 8388608 60"}, {"timeout", "0"}, {"tcp-keepalive", "300"},
		{"slowlog-log-slower-than", "10000"}, {"slowlog-max-len", "128"}, {"latency-monitor-threshold", "0"}, {"latency-tracking", "yes"},
		{"latency-tracking-info-percentiles", "50 99 99.9"}, {"tracking-table-max-keys", "1000000"}, {"databases", "16"},
		{"sentinel-names", ""}, {"migration-truth", ""}, {"touch-prefixes", touched}, {"local-touch-prefixes", touched},
	}
}

// goldenValues returns what each of the recorded messages means.
func goldenValues(golden map[string][]byte) map[string]any {
	const (
		user      = "user default on nopass ~* &* +@all"
		publisher = "0d7821812b06e1ba8757ae9a78dfdca74bdd9cf13726aa6ab75fc17b0066ae3c"
		first     = "c4a1df3f48bc60a1f17f97bfda91ce8fe57f96b56732eac6c2c9d3ab2c9fdb7c"
		second    = "4652bc728fc333b74eb33c1d4b25ce1059744a0140502a929a7cdb0d7a33c22f"
	)
	secret := func(label string) []byte { return golden[label][1:33] } // random bytes, behind their length
	reporter, answered := []byte("09738646d9f6d0bb94acd434d3dfbef60b130167"), fsm.Fates{fsm.FateAnswered}
	return map[string]any{
		"PULSE": Keepalive{Interval: 250 * time.Millisecond}, "PULSE/answer": raw("22e170cfeb64c244bfba1520508b399e2fa5d0cf"),
		"PING": Ping{Distance: 4447 * time.Microsecond}, "PING/answer": raw(""),
		"PULSE/process": Keepalive{Process: Process{"app1", 6379, "0.6.0"}}, "PING/full": Ping{Distance: time.Microsecond, Refused: 15},
		"PULSE/trouble": Keepalive{Process: Process{"app1", 6379, "0.7.0"}, Trouble: "login_refused"},
		"PING/trouble":  Ping{Distance: time.Microsecond, Trouble: "socket_gone"},
		"RESUME":        Resume{User: "agent", Secret: golden["RESUME"][7:39], Ticket: 19}, "RESUME/answer": raw(""),
		"TICKET": Identity{secret("TICKET")}, "TICKET/answer": Number(12),
		"REGISTER": Identity{secret("REGISTER")}, "REGISTER/answer": Number(8),
		"RENEW": Identity{secret("RENEW")}, "RENEW/answer": Renewed{Incarnation: 8, Ticket: 12},
		"END": Identity{secret("END")}, "END/answer": raw(""),
		"READY": raw(""), "READY/answer": raw(""),
		"TRIAL": Probe{}, "TRIAL/answer": raw(""),
		"SETTLE": raw(""), "SETTLE/answer": raw(""),
		"CLIENTS": Identity{reporter}, "CLIENTS/answer": raw(""),
		"MIGRATION": raw(""), "MIGRATION/answer": raw(""),
		"CALL": Call{Call: fsm.Call{Args: Args(NameSettle, nil)}}, "CALL/answer": raw("$0\r\n\r\n"),
		"CALL/client": Call{callsOf("SAVE")[0], "[::1]:9"}, "PULSE/client": Keepalive{Process: Process{"app1", 6379, "0.6.0"}, Client: "[::1]:9"},

		"OPEN": raw(""), "OPEN/migration": raw("redis://127.0.0.1:27416#6ILETTNT6IMHGDMA44CZJ5FZ73"),
		"OPEN/answer": Welcome{Protocol: 4, Build: "0.4.0", ACLLine: user, NodeID: "n1", HasLeader: true, Addresses: []string{"127.0.0.1:27411"},
			Commands: 268, ClusterID: "69eb9b55bc52339e7d2b25d1bbf7b66a", Leads: true, MaxStaged: 512 << 20, MaxMessage: 48<<20 - 64,
			Settings: settingsOf(""), Version: 6, HasClusterID: true, HasPlan: true,
			Plan: overlap.Plan{Path: overlap.Path{Wakeup: overlap.Wakeup{Run: 50377, Wait: 144348}}}},
		"OPEN/follower/answer": Welcome{Protocol: 4, Build: "dev", ACLLine: user, NodeID: "n3", HasLeader: true, Addresses: []string{"", "", ""},
			Commands: 268, ClusterID: "ec6e3e9cb4c328be462370f1371d7d4b", MaxMessage: 48<<20 - 64, Settings: settingsOf("\x08touched:"),
			LeaderTrip: 2397 * time.Microsecond, Version: 6, HasClusterID: true, HasPlan: true,
			Plan: overlap.Plan{Distant: true, Pipelined: true, Path: overlap.Path{Rate: 15, Trip: 2397161, Fsync: 860737}}},
		"OPEN/fleet/answer": Welcome{Protocol: 5, Build: "dev", ACLLine: user, NodeID: "n1", ClusterID: "c", HasClusterID: true, HasPlan: true,
			Agents: 5000, Clients: 7, ServiceTime: 9 * time.Microsecond},
		"OPEN/databases/answer": Welcome{Protocol: 5, Build: "dev", ACLLine: user, NodeID: "n1", ClusterID: "c", HasClusterID: true, HasPlan: true,
			ACLLineWithDatabases: "user default on nopass ~* &* db=1 +@all"},

		"WRITE": decodedWrite{secret("WRITE"), fsm.AgentGroup{Incarnation: 8, Numbers: []uint64{1},
			Requests: []fsm.Request{{Calls: callsOf("set k v")}}}},
		"WRITE/answer": WriteAnswer{Replies: repliesOf("+OK\r\n"), Outcomes: answered, HasPlan: true,
			Plan: overlap.Plan{Path: overlap.Path{Rate: 2, Wakeup: overlap.Wakeup{Run: 50402, Wait: 113901}}}},
		"WRITE/again": decodedWrite{secret("WRITE/again"), fsm.AgentGroup{Again: true, Incarnation: 160, LowWater: 4, Numbers: []uint64{5},
			Requests: []fsm.Request{{Calls: callsOf("INCR n")}}}},
		"WRITE/again/answer": WriteAnswer{Replies: repliesOf(":2\r\n"), Outcomes: answered, HasPlan: true,
			Plan: overlap.Plan{Distant: true, Pipelined: true, Path: overlap.Path{Rate: 4, Trip: 2461465, Fsync: 1244501}}},

		"READ":              Read{Scope: fsm.ReadScope{Bytes: 4 << 20}, Calls: callsOf("get k")},
		"READ/answer":       ReadAnswer{Replies: repliesOf("$1\r\nv\r\n"), Outcomes: answered, Index: 9, HasIndex: true},
		"READ/local":        Read{Local: true, Scope: fsm.ReadScope{Bytes: 1 << 20}, Calls: callsOf("get k")},
		"READ/local/answer": ReadAnswer{Replies: repliesOf("$1\r\nv\r\n"), Outcomes: answered, HasIndex: true},
		"READ/no-touch":     Read{Scope: fsm.ReadScope{Bytes: 1 << 20}, Calls: []fsm.Call{{Args: callsOf("get k")[0].Args, NoTouch: true}}},
		"READ/transaction":  Read{Scope: fsm.ReadScope{Transaction: true}, Calls: callsOf("get k")},
		"READ/refused":      Read{Scope: fsm.ReadScope{Bytes: 4 << 20}, Calls: callsOf("strlen k")},
		"READ/refused/answer": ReadAnswer{Outcomes: answered,
			Replies: repliesOf("-NOPERM this user has no permissions to run the 'strlen' command\r\n")},

		"TOUCH":                    callsOf("EXPIRE s:1 1000"),
		"TOUCH/answer":             Replies(repliesOf("\x01\x01\x04:1\r\n")),
		"TOUCH/answer/part":        TouchAnswer{Logged: 1, Replies: repliesOf(":1\r\n")},
		"TOUCH/logged/answer":      Replies(repliesOf("\x01\x00")),
		"TOUCH/logged/answer/part": TouchAnswer{Logged: 1},

		"PUBLISH":            Publish{Secret: secret("PUBLISH"), First: 1, Count: 1, Publications: []byte("\x00\x04news\x02hi")},
		"PUBLISH/part":       Publication{Channel: []byte("news"), Payload: []byte("hi")},
		"PUBLISH/answer":     Replies(repliesOf(":2\r\n")),
		"PUBLISH/shard":      Publish{Secret: secret("PUBLISH"), First: 2, Count: 1, Publications: []byte("\x01\x04room\x02yo")},
		"PUBLISH/shard/part": Publication{Shard: true, Channel: []byte("room"), Payload: []byte("yo")},

		"AWAIT":        Await{Secret: secret("AWAIT"), Incarnation: 8},
		"AWAIT/answer": Unblocked{Client: 1, Reply: fsm.Reply("*2\r\n$1\r\nq\r\n$3\r\njob\r\n")},

		"LISTEN": Listen{Updates: []Update{{Subscription{ToChanges, ""}, 0}, {Subscription{ToPattern, "n*"}, 0}}},
		"LISTEN/resume": Listen{Resumes: true, Away: 8 * time.Millisecond, Updates: []Update{{Subscription{ToChannel, "chat"}, 1}},
			Received: []status.Position{{Source: first, Number: 4}, {Source: second, Number: 9}}},
		"LISTEN/answer": Event{Kind: EventPositions, Positions: []status.Position{{Source: publisher, Number: 2}}},
		"LISTEN/message": Event{Kind: EventMessage, At: status.Position{Source: publisher, Number: 1}, To: Subscription{ToPattern, "n*"},
			Payload: []byte(">4\r\n$8\r\npmessage\r\n$2\r\nn*\r\n$4\r\nnews\r\n$2\r\nhi\r\n")},
		"LISTEN/loss": Event{Kind: EventLoss, At: status.Position{Source: first, Number: 1}, To: Subscription{ToChannel, "reports"}},
		"LISTEN/refusal": Event{Kind: EventRefusal, To: Subscription{ToChannel, "admin"},
			Payload: []byte("-NOPERM this user has no permissions to access one of the channels used as arguments\r\n")},
		"LISTEN/changes":          Event{Kind: EventMessage, To: Subscription{Kind: ToChanges}, Payload: []byte("\x00\x01k"), Authors: []byte{2, 1, 8, 5}},
		"LISTEN/changes/part":     KeyChanges{Keys: []string{"k"}, Authors: fsm.Authors{{Incarnation: 8, Seq: 5}}},
		"LISTEN/all-changed":      Event{Kind: EventMessage, To: Subscription{Kind: ToChanges}, Payload: []byte{1}},
		"LISTEN/all-changed/part": KeyChanges{All: true},

		"LISTEN/filter": Listen{ByNode: true, Filtered: true,
			Filter: []FilterUpdate{{FilterEntry{Name: "k"}, true}, {FilterEntry{IsPrefix: true, Name: "p:"}, false}}},
		"LISTEN/by-node/answer": Event{Kind: EventNodePositions, Positions: []status.Position{{Source: "boot", Number: 7}}},
		"LISTEN/by-node/message": Event{Kind: EventMessage, At: status.Position{Source: "agent", Number: 1}, To: Subscription{ToChannel, "c"},
			Payload: []byte("m"), Via: status.Position{Source: "boot", Number: 7}},
		"LISTEN/by-node/gap":  Event{Kind: EventGap, Gap: Gap{"boot", 4, 7}},
		"LISTEN/last-changes": Event{Kind: EventLastChanges, LastChanges: []LastChange{{"k", 9}, {"l", Evicted}}},

		"LISTEN/subscribed": Listen{Resumes: true, Away: 8 * time.Millisecond, ByNode: true, Subscribed: 9 * time.Millisecond},

		"RECEIVERS":        raw("\x08" + string(fsm.Receivers{{Name: "a"}: 0, {Name: "b", Shard: true}: 0}.Encode())),
		"RECEIVERS/answer": Replies{fsm.Receivers{{Name: "a"}: 3, {Name: "b", Shard: true}: 1}.Encode()},

		"REPORT":        Report{Secret: reporter, Number: 1, Port: 27414, Lines: golden["REPORT"][47:]},
		"REPORT/answer": raw(""),
		"REPORT/denial": Report{Denial: Denial{Args: callsOf("slowlog get")[0].Args}},
	}
}

// equal compares two decoded values. Unlike reflect.DeepEqual, it takes a nil slice for an empty one.
func equal(a, b any) bool {
	text := func(v any) string { return strings.ReplaceAll(fmt.Sprintf("%#v", v), "(nil)", "{}") }
	return text(a) == text(b)
}

func TestGolden(t *testing.T) {
	golden := readGolden(t)
	values := goldenValues(golden)
	if got, want := slices.Sorted(maps.Keys(golden)), slices.Sorted(maps.Keys(values)); !slices.Equal(got, want) {
		t.Fatalf("there are golden bytes for %q, and values for %q", got, want)
	}
	for label, want := range values {
		c := codecFor(t, want)
		if got, err := c.decode(golden[label]); err != nil || !equal(got, want) {
			t.Errorf("%s decodes to %+v, %v; want %+v", label, got, err, want)
		}
		if got := c.encode(want); !bytes.Equal(got, golden[label]) {
			t.Errorf("%s encodes to %q, want %q", label, got, golden[label])
		}
	}
}

// Every name, every decoder and every kind of event that the source declares has golden bytes.
func TestGoldenIsComplete(t *testing.T) {
	golden := readGolden(t)
	values := slices.Collect(maps.Values(goldenValues(golden)))
	for _, name := range declared(t, `(?m)^\s*Name\w+ += "(\w+)"`) {
		if golden[name] == nil || golden[name+"/answer"] == nil {
			t.Errorf("%s or its answer has no golden bytes", name)
		}
	}
	for _, name := range declared(t, `(?m)^func Decode(\w+)`) {
		if !slices.ContainsFunc(values, func(v any) bool { return reflect.TypeOf(v) == codecs[name].value }) {
			t.Errorf("Decode%s is not in codecs, or has no golden bytes", name)
		}
	}
	for i, name := range declared(t, `(?m)^\t(Event[A-Z]\w+) `) {
		if !slices.ContainsFunc(values, func(v any) bool { event, _ := v.(Event); return event.Kind == EventKind(i+1) }) {
			t.Errorf("%s has no golden bytes", name)
		}
	}
}

// declared returns the first group of each match of a pattern in the package's source, without its tests.
func declared(t *testing.T, pattern string) (names []string) {
	files, _ := filepath.Glob("*.go")
	for _, file := range slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	if len(names) == 0 {
		t.Fatalf("nothing matches %s", pattern)
	}
	return names
}
