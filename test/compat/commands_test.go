package compat

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/golden"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// different says how a command differs from that of Redis.
var different = map[string]string{
	"acl|log":                          "this node's entries; a denial inside a script names the user but not the connection, which the log does not record",
	"delifeq":                          "from Valkey",
	"keys":                             "shows a [confined user](../operate/security.md#applications-that-share-a-cluster) only its own keys; fails if it exceeds a [limit](limits.md#work)",
	"bgsave":                           "writes this node's snapshot",
	"client|list":                      "this node's clients, and [named ones elsewhere](../operate/monitor.md#clients); an application sees [only its own](../operate/security.md#what-an-application-may-run)",
	"client|maint_notifications":       "from Redis Enterprise: see [maintenance notifications](../guide/connect.md#maintenance-notifications)",
	"script|debug":                     "there is no debugger, so only NO",
	"client|pause":                     "pauses this node's or agent's clients; WRITE lets SORT and GEORADIUS without STORE pass; an agent holds no scripts, so its own pause also stops those flagged no-writes",
	"cluster|info":                     "describes the nodes; there are slots only in [Cluster mode](../guide/connect.md#cluster-mode)",
	"cluster|nodes":                    "describes the nodes; there are slots only in [Cluster mode](../guide/connect.md#cluster-mode)",
	"cluster|myshardid":                oneShard,
	"cluster|replicas":                 oneShard,
	"cluster|shards":                   oneShard,
	"cluster|slaves":                   oneShard,
	"cluster|slots":                    oneShard,
	"config|get":                       "maxmemory is 0 unless CONFIG SET has set it; INFO memory shows the limit in force",
	"config|rewrite":                   "a no-op: CONFIG SET is durable on every node",
	"config|set":                       "applies to the whole cluster: see [parameters](#parameters)",
	"debug":                            "only DIGEST and SLEEP",
	"dump":                             "different bytes, which Redis can restore",
	"eval":                             "no coroutines; limits count instructions and memory; a script that exceeds one is rolled back; compiler errors are worded differently: see [scripts](limits.md#scripts)",
	"eval_ro":                          "does not add its script to the cache",
	"evalsha":                          "as EVAL",
	"fcall":                            "fails if it keeps state in library variables, which do not persist between calls: see [functions](limits.md#functions); limits as EVAL",
	"fcall_ro":                         "as FCALL",
	"function|dump":                    "different bytes, which Redis can restore",
	"function|kill":                    "never finds a function to kill: limits end them",
	"holdlocks":                        "Holdfast's own: see [locks](limits.md#locks-that-end-with-their-connection)",
	"function|load":                    "all libraries together take at most 4 MiB; loading one has a limit as well",
	"function|stats":                   "no function is shown as running: other commands wait for it",
	"hrandfield":                       "at most 16777216 fields with a negative count",
	"info":                             "adds a raft section; omits values that are not measured; its statistics charge an OOM in a transaction to EXEC, and count a script as failed only if its whole reply is an error",
	"lastsave":                         "of this node's newest snapshot",
	"latency|doctor":                   "advice for this server",
	"latency|graph":                    "drawn in columns",
	"monitor":                          "commands of this node's clients; at an agent, not those that scripts run; not inside MULTI",
	"cluster|forget":                   "removes a stopped node from the whole cluster, by its id or its name",
	"cluster|failover":                 "transfers leadership to this node; no FORCE or TAKEOVER, since only a majority elects a leader",
	"sentinel|ckquorum":                "counts the nodes that accept clients",
	"sentinel|get-master-addr-by-name": "any node or agent answers, for any name: see [Sentinel mode](../guide/connect.md#sentinel-mode)",
	"sentinel|master":                  "as GET-MASTER-ADDR-BY-NAME",
	"sentinel|masters":                 "lists the same master under mymaster, the names in sentinel-names, and those that clients have asked for",
	"sentinel|myid":                    "the id in CLUSTER NODES",
	"sentinel|replicas":                "none, unless the cluster mode is emulated",
	"sentinel|sentinels":               "the other nodes that accept clients; at the Sentinel port, those that have one",
	"sentinel|slaves":                  "as SENTINEL REPLICAS",
	"shutdown":                         "as SIGTERM; the log has every write, so only SAVE takes a snapshot",
	"slowlog|get":                      "this node's entries; times include replication",
	"object|encoding":                  "the encoding Redis would choose on loading the value, so a value that shrank is compact again",
	"object|idletime":                  "fails unless maxmemory-policy is an LRU policy: recording reads costs log entries",
	"publish":                          "counts the subscribers of all nodes that answer in time",
	"readonly":                         "allows [stale reads](../guide/connect.md#stale-reads) from this node's copy; in Cluster mode, only READONLY STALE does",
	"restore":                          "accepts dumps of [Redis and Valkey](../guide/migrate.md#from-files), without further bytes after the value",
	"role":                             "master on every node that [has a leader](../guide/connect.md#load-balancers); in Cluster mode, only on the primary",
	"save":                             "writes this node's snapshot",
	"scan":                             "shows a [confined user](../operate/security.md#applications-that-share-a-cluster) only its own keys",
	"script|kill":                      "never finds a script to kill: limits end them",
	"sort":                             "ALPHA compares bytes, whatever the locale; the sort is stable",
	"sort_ro":                          "as SORT",
	"spop":                             "all nodes choose the same members",
	"srandmember":                      "at most 16777216 members with a negative count",
	"subscribe":                        "not inside MULTI",
	"wait":                             "counts voters that hold every write acknowledged before",
	"xinfo|stream":                     "radix-tree-nodes is radix-tree-keys + 1",
	"xread":                            "blocks as in Redis 7.2: an entry that is deleted at once does not unblock it, and the reply has all streams with entries",
	"xreadgroup":                       "BLOCK keeps blocking if an entry is deleted at once, as in Redis 7.2",
	"zadd":                             "a small sorted set returns 0 for -0",
	"zrandmember":                      "at most 16777216 members with a negative count",
	"acl|save":                         "writes a copy: the cluster keeps its users without the file",
	"policy":                           "Holdfast's own: see [policies](sessions.md#policies)",
	"session":                          "Holdfast's own: see [session commands](sessions.md)",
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
	"georadius":                        "with COUNT, members at equal distances stay in the order found; with STOREDIST, the last digits of a score can differ",
	"georadius_ro":                     "as GEORADIUS",
	"georadiusbymember":                "as GEORADIUS",
	"georadiusbymember_ro":             "as GEORADIUS",
	"geosearch":                        "as GEORADIUS",
	"geosearchstore":                   "as GEORADIUS",
}

const oneShard = "only in [Cluster mode](../guide/connect.md#cluster-mode), where one shard owns all slots"

// newer has the options of commands in Redis 7.0 that came after it.
var newer = map[string]string{"set": "also IFEQ, IFNE, IFDEQ and IFDNE, from later versions of Redis"}

// refused says why a command of Redis is not supported.
var refused = map[string]string{
	"asking": "no slot ever moves", "cluster": "every node has all keys, so there are no slots to manage", "failover": "use CLUSTER FAILOVER",
	"migrate": "there is one cluster, without slots to move", "module": "there are no modules",
	"replicaof": "nodes replicate with Raft", "slaveof": "nodes replicate with Raft",
	"restore-asking": "no slot ever moves", "pfdebug": "for the developers of Redis", "pfselftest": "for the developers of Redis",
	"bgrewriteaof": "snapshots compact the log automatically", "cluster|meet": "nodes join with `--join`",
}

// The page compares the command table of a node with that of Redis 7.0.
func TestCommandsPage(t *testing.T) {
	need.ReferenceRedis(t)
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	ours, theirs := commandsOf(t, c.Nodes[0]), commandsOf(t, suite.StartRedis(t))
	golden.Reference(t, "commands.md", commandsPage(t, ours, theirs)+versionsSection())
}

// versionsSection lists the commands and options that a cluster refuses until its version has risen.
func versionsSection() string {
	names := map[fsm.Version][]string{}
	var options []string
	for _, cmd := range fsm.Commands() {
		names[cmd.Version] = append(names[cmd.Version], cmd.Name)
		if cmd.OptionsVersion != nil {
			options = append(options, cmd.Name)
		}
	}
	text := "\n## Cluster versions\n\nThese commands need a [cluster version](../operate/upgrade.md), as do the newer forms of " +
		strings.Join(options, ", ") + ".\n" + golden.Header("From version", "Commands")
	for v := fsm.Version2; v <= fsm.LatestVersion; v++ {
		if len(names[v]) > 0 {
			text += fmt.Sprintf("| %d | %s |\n", v, strings.Join(names[v], ", "))
		}
	}
	return text
}

// docsOf returns the fields that COMMAND DOCS has for each command and subcommand of a server, by full name.
func docsOf(t *testing.T, n *harness.Node) map[string]map[string]any {
	t.Helper()
	docs := map[string]map[string]any{}
	var add func(commands []any)
	add = func(commands []any) {
		for command := range slices.Chunk(commands, 2) {
			fields := map[string]any{}
			for field := range slices.Chunk(command[1].([]any), 2) {
				fields[field[0].(string)] = field[1]
			}
			docs[command[0].(string)] = fields
			subcommands, _ := fields["subcommands"].([]any)
			add(subcommands)
		}
	}
	add(suite.MustDo(t, n, "COMMAND", "DOCS").([]any))
	return docs
}

// commandsOf returns the group of each command and subcommand of a server, by full name.
func commandsOf(t *testing.T, n *harness.Node) map[string]string {
	t.Helper()
	groups := map[string]string{}
	for name, fields := range docsOf(t, n) {
		groups[name] = fields["group"].(string)
	}
	for name := range groups { // without HELP, and without containers: their subcommands are listed
		container, sub, _ := strings.Cut(name, "|")
		if sub == "help" || container == "agent" || container == "migration" { // people do not send what an agent or holdfast migrate sends
			delete(groups, name)
		} else if sub != "" {
			delete(groups, container)
		}
	}
	return groups
}

const commandsIntro = `Of the %d commands and subcommands of Redis 7.0, Holdfast supports %d as they are and %d with a difference; the other %d
get Redis's error for an unknown command. It adds %d from later versions, Sentinel, Redis Enterprise and of its own.

Commands of Redis 7.0 reply as in 7.0 even where later versions differ, although Holdfast [reports 7.4.9](#the-reported-version).
Commands with FIELDS take their options only before it, as in 7.4.
`

func commandsPage(t *testing.T, ours, theirs map[string]string) string {
	type class struct{ state, group, note string }
	groups := maps.Clone(ours)
	maps.Copy(groups, theirs)
	names := map[class][]string{}
	counts := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		var c class
		container, _, _ := strings.Cut(name, "|")
		switch {
		case refused[name] != "":
			c = class{state: "refused", note: refused[name]}
		case ours[name] != "" && theirs[name] == "":
			c = class{state: "added", note: cmp.Or(different[name], different[container])}
		case ours[name] != "" && different[name] != "":
			c = class{state: "different", note: different[name]}
		case ours[name] != "":
			c = class{state: "supported", group: groups[name], note: newer[name]}
		case refused[container] != "":
			c = class{state: "refused", note: refused[container]}
		default:
			t.Errorf("%s is missing, and nothing says why", name)
		}
		counts[c.state]++
		names[c] = append(names[c], strings.ToUpper(strings.ReplaceAll(name, "|", " ")))
	}
	classes := slices.SortedFunc(maps.Keys(names), func(a, b class) int {
		return cmp.Or(strings.Compare(a.group, b.group), strings.Compare(names[a][0], names[b][0]))
	})
	rows := map[string]string{}
	for _, c := range classes {
		list := strings.Join(names[c], ", ")
		switch {
		case c.state != "supported":
			rows[c.state] += golden.Row(list, c.note)
		case c.note != "":
			rows[c.state] += golden.Row(c.group, list+": "+c.note)
		default:
			rows[c.state] += golden.Row(c.group, list)
		}
	}
	return fmt.Sprintf(commandsIntro, len(theirs), counts["supported"], counts["different"], counts["refused"], counts["added"]) +
		"\n## Supported\n" + golden.Header("Group", "Commands") + rows["supported"] +
		"\n## Different\n" + golden.Header("Commands", "Difference") + rows["different"] +
		"\n## Added\n" + golden.Header("Commands", "Note") + rows["added"] +
		"\n## Refused\n" + golden.Header("Commands", "Reason") + rows["refused"]
}
