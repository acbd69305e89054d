package test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/test/harness"
)

// different says how a command differs from that of Redis.
var different = map[string]string{
	"acl|log":                          "entries are those of the node that is asked",
	"bgsave":                           "writes this node's snapshot",
	"client|list":                      "lists the clients of the node that is asked",
	"client|maint_notifications":       "a command of Redis Enterprise: see [Planned work](use.md#planned-work)",
	"script|debug":                     "there is no debugger, so only NO",
	"client|pause":                     "pauses the clients of the node that is asked",
	"cluster|info":                     "describes the nodes; there are no slots",
	"cluster|nodes":                    "describes the nodes; there are no slots",
	"config|rewrite":                   "does nothing: what CONFIG SET changes is kept at once, on every node",
	"config|set":                       "changes the whole cluster: see [Parameters](parameters.md)",
	"debug":                            "DIGEST and SLEEP",
	"dump":                             "other bytes, which Redis can restore as well",
	"eval":                             "no coroutines; limits count instructions and memory; a script that exceeds one is undone; compiler errors have other texts",
	"eval_ro":                          "does not add its script to the cache",
	"evalsha":                          "as EVAL",
	"fcall":                            "variables of the library keep nothing from call to call: see [Functions](use.md#functions); limits as EVAL",
	"fcall_ro":                         "as FCALL",
	"function|dump":                    "other bytes, which Redis can restore as well",
	"function|kill":                    "never has anything to do: functions are ended by their limits",
	"function|load":                    "all libraries together take at most 4 MiB; loading one has a limit as well",
	"function|stats":                   "no function is shown as running: other commands wait until it has ended",
	"hrandfield":                       "at most 16777216 fields that may repeat",
	"info":                             "a section raft; values that are not measured are left out",
	"lastsave":                         "of this node's newest snapshot",
	"latency|doctor":                   "advice for this server",
	"latency|graph":                    "drawn in columns",
	"monitor":                          "shows the commands of the clients of the node that is asked; not inside MULTI",
	"cluster|forget":                   "removes a stopped node from the whole cluster, by its id or its name",
	"cluster|failover":                 "answers when this node leads; no FORCE, no TAKEOVER: only a majority makes a leader",
	"sentinel|ckquorum":                "counts the nodes that take clients",
	"sentinel|get-master-addr-by-name": "any node answers, for any name: see [Sentinel mode](use.md#sentinel-mode)",
	"sentinel|master":                  "as GET-MASTER-ADDR-BY-NAME",
	"sentinel|masters":                 "as GET-MASTER-ADDR-BY-NAME",
	"sentinel|myid":                    "the id in CLUSTER NODES",
	"sentinel|replicas":                "the other nodes that take clients",
	"sentinel|sentinels":               "the other nodes that take clients",
	"sentinel|slaves":                  "as SENTINEL REPLICAS",
	"shutdown":                         "as SIGTERM; the log has every write, so only SAVE takes a snapshot",
	"slowlog|get":                      "of the node that is asked; times include replication",
	"object|encoding":                  "the encoding that Redis has after loading the value: one that has become small again is small",
	"object|idletime":                  "0, unless maxmemory-policy is about the keys that were used last",
	"publish":                          "counts the subscribers of all nodes that answer in time",
	"readonly":                         "reads may be answered from this node's own, perhaps stale, copy",
	"restore":                          "accepts dumps of Redis up to 7.4, without further bytes after the value",
	"role":                             "every node says that it is a master",
	"save":                             "writes this node's snapshot",
	"script|kill":                      "never has anything to do: scripts are ended by their limits",
	"sort":                             "ALPHA compares bytes, whatever the locale; of elements with equal weights the first stays first",
	"sort_ro":                          "as SORT",
	"spop":                             "all nodes choose the same members",
	"srandmember":                      "at most 16777216 members that may repeat",
	"subscribe":                        "not inside MULTI",
	"wait":                             "counts voters that hold every write acknowledged before",
	"xinfo|stream":                     "radix-tree-nodes is radix-tree-keys + 1",
	"xread":                            "waits as Redis 7.2 does: an entry that is deleted at once does not end it, and the answer has all streams with entries",
	"xreadgroup":                       "BLOCK waits on if an entry is deleted at once, as in Redis 7.2",
	"zadd":                             "a small sorted set returns 0 for -0",
	"zrandmember":                      "at most 16777216 members that may repeat",
	"acl|save":                         "writes a copy: the cluster keeps its users without the file",
	"policy|del":                       "Holdfast's own: see [Fewer writes for sessions](use.md#fewer-writes-for-sessions)",
	"policy|list":                      "Holdfast's own",
	"policy|set":                       "Holdfast's own",
	"policy|test":                      "Holdfast's own",
	"psync":                            "always sends a dump, and then closes the connection",
	"replconf":                         "only for dumps: rdb-only and capa",
	"sync":                             "sends a dump, and then closes the connection",
	"psubscribe":                       "not inside MULTI",
	"ssubscribe":                       "not inside MULTI",
	"memory|doctor":                    "advice for this server",
	"memory|malloc-stats":              "statistics of the Go runtime",
	"memory|purge":                     "collects garbage",
	"memory|stats":                     "values of the Go heap; db.N is left out",
	"memory|usage":                     "estimated for this server",
	"georadius":                        "with COUNT, of members at equal distances the first that is found stays first",
	"georadius_ro":                     "as GEORADIUS",
	"georadiusbymember":                "as GEORADIUS",
	"georadiusbymember_ro":             "as GEORADIUS",
	"geosearch":                        "as GEORADIUS",
	"geosearchstore":                   "as GEORADIUS",
}

// newer has the options of commands in Redis 7.0 that came after it.
var newer = map[string]string{"set": "also IFEQ, IFNE, IFDEQ and IFDNE, which came after Redis 7.0"}

// refused says why a command of Redis is not supported.
var refused = map[string]string{
	"asking": "there are no slots", "cluster": "there are no slots: INFO says cluster_enabled:0", "failover": "CLUSTER FAILOVER does it",
	"migrate": "there is one cluster, without slots to move", "module": "there are no modules",
	"replicaof": "the nodes replicate by themselves", "slaveof": "the nodes replicate by themselves",
	"restore-asking": "there are no slots", "pfdebug": "for the developers of Redis", "pfselftest": "for the developers of Redis",
	"bgrewriteaof": "snapshots shorten the log by themselves", "cluster|meet": "a node joins by itself: see `--join`",
}

// docs/commands.md says for each command of Redis 7.0 whether it is supported. The list of
// supported commands comes from a node. To write the page: go test ./test -run TestCommandsPage
// -update
func TestCommandsPage(t *testing.T) {
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	ours, theirs := commandsOf(t, c.Nodes[0]), commandsOf(t, startRedis(t))
	page := commandsPage(t, ours, theirs)
	path := filepath.Join(harness.Root(), "docs", "commands.md")
	if *update {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != page {
		t.Errorf("docs/commands.md is not what the tables of commands make (%v): run this test with -update and read the change", err)
	}
}

// commandsOf returns the group of each command and subcommand of a server, by full name.
func commandsOf(t *testing.T, n *harness.Node) map[string]string {
	t.Helper()
	reply, err := n.Do("COMMAND", "DOCS")
	if err != nil {
		t.Fatal(err)
	}
	groups := map[string]string{}
	var add func(docs []any)
	add = func(docs []any) {
		for i := 0; i+1 < len(docs); i += 2 {
			name, fields := docs[i].(string), docs[i+1].([]any)
			for k := 0; k+1 < len(fields); k += 2 {
				switch fields[k] {
				case "group":
					groups[name] = fields[k+1].(string)
				case "subcommands":
					add(fields[k+1].([]any))
				}
			}
		}
	}
	add(reply.([]any))
	for name := range groups { // without HELP, and without containers: their subcommands are listed
		container, sub, _ := strings.Cut(name, "|")
		if sub == "help" || container == "agent" { // people do not send what an agent sends
			delete(groups, name)
		} else if sub != "" {
			delete(groups, container)
		}
	}
	return groups
}

func commandsPage(t *testing.T, ours, theirs map[string]string) string {
	type line struct{ name, state, note string }
	byGroup := map[string][]line{}
	counts := map[string]int{}
	names := map[string]string{}
	maps.Copy(names, theirs)
	for name, group := range ours {
		if names[name] == "" {
			names[name] = group
		}
	}
	for name, group := range names {
		l := line{name: strings.ToUpper(strings.ReplaceAll(name, "|", " "))}
		container, _, _ := strings.Cut(name, "|")
		switch {
		case container == "sentinel":
			l.state, l.note = "different", different[name]
		case refused[name] != "":
			l.state, l.note = "refused", refused[name]
		case ours[name] != "" && theirs[name] == "":
			l.state, l.note = "done", cmp.Or(different[name], "came after Redis 7.0")
		case ours[name] != "" && different[name] != "":
			l.state, l.note = "different", different[name]
		case ours[name] != "":
			l.state, l.note = "done", newer[name]
		case refused[container] != "":
			l.state, l.note = "refused", refused[container]
		default:
			t.Errorf("%s is missing, and nothing says why", l.name)
		}
		counts[l.state]++
		byGroup[group] = append(byGroup[group], l)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Commands\n\nWhich commands of Redis 7.0 Holdfast has: %d done, %d different, %d refused. A command that is refused gets Redis's\nown error for an unknown command. A test makes this page from the command tables of a node and of Redis.\n",
		counts["done"], counts["different"], counts["refused"])
	b.WriteString("\nCommands that Redis 7.0 has answer as in 7.0, also where later versions differ: scores have up to 17 digits, and XINFO\n" +
		"has no newer fields. Commands with FIELDS take their options only before it, as in 7.4.\n")
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		lines := byGroup[group]
		slices.SortFunc(lines, func(a, b line) int { return strings.Compare(a.name, b.name) })
		fmt.Fprintf(&b, "\n## %s\n\n| command | state | |\n| --- | --- | --- |\n", group)
		for _, l := range lines {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", l.name, l.state, l.note)
		}
	}
	return b.String()
}
