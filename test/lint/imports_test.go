package lint

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// Dependencies point one way: cmd/node -> resp, cluster -> fsm. A rule holds for a package and
// for everything below it. It forbids the packages in to, and everything below those.
var forbidden = []struct{ from, to, why string }{
	{"holdfast/fsm", "github.com/hashicorp holdfast/cluster", "state must not know how it is replicated"},
	{"holdfast/fsm", "holdfast/resp", "state must not know who asks for it"},
	{"holdfast/fsm", "net", "the state must depend on the log only, not on the network"},
	{"holdfast/fsm", "os", "the state must depend on the log only, not on the machine"},
	{"holdfast/fsm", "time", "the state must depend on the log only, not on this node's clock: see Tx.Now"},
	{"holdfast/fsm", "math/rand crypto/rand", "the state must depend on the log only, not on this node's dice: see Tx.Rand"},
	{"holdfast/fsm", "log", "its callers decide what to log about a reply"},
	{"holdfast/resp", "holdfast/cluster github.com/hashicorp", "connections use the Store interface they declare"},
	{"holdfast/cluster", "holdfast/resp", "replication does not care about the client protocol"},
	{"holdfast/cluster/storage", "net", "what is on the disk does not depend on other nodes"},
	{"holdfast/cluster/health", "holdfast net os github.com/hashicorp", "the evaluation is a function of its facts"},
	{"holdfast/cluster/internal/member", "net github.com/hashicorp holdfast/cluster/storage", "decisions are functions of their facts"},
	{"holdfast/cluster/internal/loghistory", "net github.com/hashicorp holdfast/cluster/storage", "decisions are functions of their facts"},
	{"holdfast/cluster/internal/degradation", "holdfast net github.com/hashicorp", "nodes and agents share the evaluation, and it knows no causes"},
	{"holdfast/cluster/internal/bus", "github.com/hashicorp holdfast/cluster/storage", "the bus knows no feature: parts register their messages"},
	{"holdfast/cluster/agent", "holdfast/cluster/storage", "an agent stores nothing"},
	{"holdfast/cluster/outbox", "holdfast/cluster/storage", "agents have an outbox, but no log"},
	{"holdfast/fsm", "holdfast/internal", "the shared helpers use clocks, files and the network"},
	{"holdfast/internal", "holdfast", "code that several top-level folders share depends on none of them"},
	{"holdfast/internal/agentproto", "net os", "it encodes messages, and the agent and the node transport them"},
	{"holdfast/internal/detect", "net os time log", "a plan is a function of its facts"},
	{"holdfast/cmd", "holdfast/test", "the shipped program does not need its tests"},
}

// parts are the packages below partsDir, a layer on each line, from the lowest to the highest. A part may import only those before
// it, so it can be read without those behind it. docs/internals/architecture.md draws the same layers.
var parts = strings.Fields(`
	base priority loghistory idletimeout degradation
	bus rpc member datadir
	consensus route replica version forkguard peerstatus events probe clock
	snapshot offer transport
	propose readindex read write agents blocking broadcast
	maxmemory leadership repair peerfilter bootstrap slowness healthcheck membership
	apply
	parttest`)

const partsDir = "holdfast/cluster/internal/"

// placeOf returns a package's index in parts, or -1.
func placeOf(pkg string) int {
	return slices.IndexFunc(parts, func(part string) bool { return pkg == partsDir+part })
}

// allowed are the exceptions.
var allowed = []struct{ from, to, why string }{
	{"holdfast/cluster/health", "holdfast/internal/timetext", "pure functions that word the findings"},
	{"holdfast/cluster/health", "holdfast/internal/release", "pure functions that compare release numbers"},
	{"holdfast/internal/agentproto", "holdfast/fsm", "the messages carry its calls, requests and replies"},
	{"holdfast/internal/agentproto", "holdfast/fsm/wire", "it encodes the fields"},
	{"holdfast/internal/agentproto", "holdfast/cluster/status", "plain data that the messages carry"},
	{"holdfast/internal/detect", "holdfast/fsm/session", "it compares samples with the compiled policies"},
	{"holdfast/internal/detect", "holdfast/fsm/session/scan", "it reads values as the policies do"},
	{"holdfast/fsm", "holdfast/internal/detect", "the released audits and presets are adapters to it, and no log entry depends on them"},
	{"holdfast/internal/keytext", "holdfast/fsm/session", "it prints a key's handle"},
	{"holdfast/internal/detect", "holdfast/internal/keytext", "pure functions that tell words from ids"},
	{"holdfast/fsm", "holdfast/internal/keytext", "pure functions that word diagnostics, on which no log entry depends"},
	{"holdfast/resp", "holdfast/cluster/status", "plain data that cluster fills in and INFO prints"},
	{"holdfast/resp", "holdfast/cluster/socket", "system calls that know nothing of clusters"},
	{"holdfast/resp", "holdfast/cluster/tick", "a timer that knows nothing of clusters"},
	{"holdfast/resp", "holdfast/cluster/lograte", "a tool for logs that knows nothing of clusters"},
}

// whyNot returns why a package must not import another one, or "" if it may.
func whyNot(from, to string) string {
	switch place := placeOf(from); {
	case place < 0 && strings.HasPrefix(from, partsDir):
		return "give the part its place in the layers"
	case place >= 0 && (placeOf(to) > place || to == "holdfast/cluster"):
		return "a part reaches a higher one only through an interface that it declares"
	}
	for _, rule := range allowed {
		if isBelow(from, rule.from) && to == rule.to {
			return ""
		}
	}
	for _, rule := range forbidden {
		if !isBelow(from, rule.from) || isBelow(to, rule.from) {
			continue
		}
		if slices.ContainsFunc(strings.Fields(rule.to), func(pkg string) bool { return isBelow(to, pkg) }) {
			return rule.why
		}
	}
	return ""
}

// isBelow reports whether a package is pkg or below it.
func isBelow(path, pkg string) bool { return path == pkg || strings.HasPrefix(path, pkg+"/") }

func TestImports(t *testing.T) {
	list := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./...")
	list.Dir = harness.Root()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	var packages []string
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		packages = append(packages, words[0])
		for _, to := range words[1:] {
			if why := whyNot(words[0], to); why != "" {
				t.Errorf("%s imports %s: %s", words[0], to, why)
			}
		}
	}
	for _, rule := range forbidden { // a rule about a package that is gone protects nothing
		if !slices.ContainsFunc(packages, func(pkg string) bool { return isBelow(pkg, rule.from) }) {
			t.Errorf("there is no package %s", rule.from)
		}
	}
}

func TestImportRules(t *testing.T) {
	for _, test := range []struct {
		name, from, to string
		allowed        bool
	}{
		{"a Lua library must not ask for the time", "holdfast/fsm/lua", "time", false},
		{"nor use a generator of another version", "holdfast/fsm/lua", "math/rand/v2", false},
		{"a package may import those below it", "holdfast/fsm", "holdfast/fsm/lua", true},
		{"part of a name is not the name", "holdfast/fsm", "hash/crc64", true},
		{"replication needs the network", "holdfast/cluster", "net", true},
		{"a part uses a lower one", partsDir + "read", partsDir + "bus", true},
		{"but no higher one", partsDir + "read", partsDir + "membership", false},
		{"nor the node", partsDir + "apply", "holdfast/cluster", false},
		{"the bus does not know the messages", partsDir + "bus", partsDir + "rpc", false},
		{"a new part needs a place", partsDir + "new", "fmt", false},
	} {
		if why := whyNot(test.from, test.to); (why == "") != test.allowed {
			t.Errorf("%s: %s -> %s: %q", test.name, test.from, test.to, why)
		}
	}
}
