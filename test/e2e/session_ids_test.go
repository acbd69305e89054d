package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// keyForms are places at which applications put a session id. The last ones cut it to eight characters.
var keyForms = []string{"sess:%s", "%s", "shop_%s", "%s:data", "web:%s:lock", "blog:%s:authentication-data", "api:{%s}",
	"wiki:%s:0b9a4f6e-3c1d-4e7a-9f20-5d8c7b6a1e34", "short:%.8s", "%.8s:cart", "tiny:%.8s:data"}

const loggedIn = `{"cookie":{"originalMaxAge":null,"httpOnly":true,"path":"/"},"passport":{"user":"ada"}}`

// toolRuns has command lines for each tool, and a text that shows that the run has got to the keys or has succeeded.
var toolRuns = [][2]string{
	{"import redis redis://$REDIS --to $NODE --verify", "only at the source: sess:"},
	{"import redis redis://$REDIS --to $NODE --mirror --dry-run", "would be removed: sess:"},
	{"import redis redis://$REDIS --to redis://limited:p@$NODE", "NOPERM"},
	{"import redis redis://limited:p@$REDIS --to $NODE", "NOPERM"},
	{"import file-store $DIR/files --to $NODE", "too many levels of symbolic links"},
	{"import file-store $DIR/files --to $NODE --extension .sess", "no name ends in"},
	{"import mongo-dump $DIR/files --to $NODE", "name it"},
	{"import mongo-dump $DIR/export --to $NODE", "unreadable"},
	{"import mongo-dump $DIR/ids --to $NODE", "begins with"},
	{"import rdb $DIR/ids --to $NODE", "begins with"},
	{"import rdb $DIR/aof --to $NODE", "found"},
	{"backup $DIR/dump.rdb --from redis://$REDIS", ""},
	{"import rdb $DIR/dump.rdb --to redis://limited:p@$NODE", "NOPERM"},
	{"backups now --http $HTTP", "verified"},
	{"backups list $DIR/backups", "RESTORABLE"},
	{"backups verify $DIR/backups", "Restored"},
	{"import backup $DIR/backups --to redis://limited:p@$NODE --replace", "NOPERM"},
	{"sessions detect --from redis://$REDIS", `prefix sess:`},
	{"sessions detect --from redis://$REDIS --user-id ada", `prefix sess:`},
	{"sessions detect --nodes $NODE --apply", `prefix sess:`},
	{"sessions list ada --http $HTTP", "sess:"},
	{"status --http $HTTP", "n1"},
	{"status --http $HTTP --json", "n1"},
	{"migrate check --from redis://$REDIS --to redis://$NODE", "keys"},
	{"migrate status --from redis://$REDIS --to redis://$NODE", ""},
	{"sessions revoke ada --http $HTTP", "sess"},
}

// otherTools are the tools without a row in toolRuns, by the reason.
var otherTools = map[string]string{
	"the helpers read its log":       "serve,agent",
	"test/migrate plants marked ids": "migrate start,migrate switch,migrate back,migrate abort",
	"it reads only keys of its own":  "drill",
	"its own test plants secrets":    "debug",
	"it reads no key": "local,init,backups keygen,check,install,health,may-stop,pre-stop,member list,member remove,member handover,recover," +
		"upgrade,upgrade status,upgrade finish,upgrade hold,version,template,completion",
}

func TestEveryToolHasADecisionOnSessionIDs(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "reference", "flags.md")) // generated from the command line's model
	must(t, err)
	tools := regexp.MustCompile(`(?m)^#+ holdfast (.+)$`).FindAllStringSubmatch(string(page), -1)
	for _, tool := range tools {
		name := tool[1]
		isGroup := strings.Contains(string(page), "# holdfast "+name+" ")
		isDecided := slices.ContainsFunc(toolRuns, func(run [2]string) bool { return strings.HasPrefix(run[0], name+" ") })
		for _, names := range otherTools {
			isDecided = isDecided || slices.Contains(strings.Split(names, ","), name)
		}
		if !isGroup && !isDecided {
			t.Errorf("holdfast %s is neither in toolRuns nor in otherTools", name)
		}
	}
	if len(tools) < len(toolRuns) {
		t.Errorf("found only %d tools", len(tools))
	}
}

// plantFiles writes inputs for the imports, in which every record has a marked id and is bad.
func plantFiles(t *testing.T, dir string) {
	must(t, os.Mkdir(filepath.Join(dir, "files"), 0o700))
	for _, content := range []string{"{", "{}", strings.Repeat("0f", 40)} {
		writeText(t, filepath.Join(dir, "files", suite.MarkedID()+".json"), content)
	}
	writeText(t, filepath.Join(dir, "files", "sess_"+suite.MarkedID()), "")
	loop := suite.MarkedID() + ".json"
	must(t, os.Symlink(loop, filepath.Join(dir, "files", loop)))
	writeText(t, filepath.Join(dir, "export"), fmt.Sprintf(`{"_id":%q,"session":"{"}`, suite.MarkedID()))
	writeText(t, filepath.Join(dir, "ids"), "sess:"+suite.MarkedID()+"\n")
	writeText(t, filepath.Join(dir, "aof"), "*2\r\n$3\r\nDEL\r\nsess:"+suite.MarkedID()+"\r\n")
}

func TestNothingPrintsASessionID(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plantFiles(t, dir)
	c := unstarted(t, 1, "--log-level", "debug", "--backup-to", filepath.Join(dir, "backups"), "--backup-key-file", "none")
	must(t, c.Start())
	node, redis := c.Nodes[0], suite.StartRedis(t)
	agent := suite.StartAgent(t, c, 1, "--log-level", "debug", "--http", suite.AgentHTTP(c))
	agent.HTTP = suite.AgentHTTP(c)
	for _, server := range []*harness.Node{agent, redis} {
		conn := suite.DialNode(t, server)
		suite.Do(t, conn, "ACL", "SETUSER", "limited", "on", ">p", "~other:*", "+@all")
		for _, form := range slices.Repeat(keyForms, 3) {
			key := fmt.Sprintf(form, suite.MarkedID())
			suite.Do(t, conn, "SET", key, loggedIn, "EX", "3600")
			conn.Do("LPUSH", key, "x")
			conn.Do("NOSUCH", key)
			conn.Do("EVAL", "return redis.error_reply(KEYS[1] .. ' is unknown')", "1", key)
		}
		suite.Do(t, conn, "SET", fmt.Sprintf("%.8s:large", suite.MarkedID()), strings.Repeat("x", 1<<20))
	}
	places := strings.NewReplacer("$REDIS", redis.Addr, "$NODE", node.Addr, "$HTTP", node.HTTP, "$DIR", dir)
	for _, run := range toolRuns {
		if out, _ := printed(t, strings.Fields(places.Replace(run[0]))...); !strings.Contains(out, run[1]) {
			t.Errorf("holdfast %s: want %q in\n%s", run[0], run[1], out)
		}
	}
	for _, line := range []string{toolRuns[0][0], "import file-store $DIR/files --to $NODE", "import mongo-dump $DIR/export --to $NODE"} {
		out, _ := printed(t, strings.Fields(places.Replace(line+" --show-keys"))...)
		if !regexp.MustCompile(`"(sess:)?\w{32}(\.json)?"`).MatchString(out) {
			t.Errorf("holdfast %s --show-keys names no whole key:\n%s", line, out)
		}
	}
	for _, server := range []*harness.Node{node, agent} {
		for _, command := range []string{"INFO everything", "MEMORY STATS", "MEMORY DOCTOR", "LATENCY LATEST", "CLIENT LIST", "SESSION STATS", "POLICY LIST"} {
			reply, err := suite.DialNode(t, server).Do(strings.Fields(command)...)
			suite.RefuseMarkedIDs(t, fmt.Sprintf("%s %v", reply, err), server.Name, command)
		}
		metrics, err := suite.Fetch("http://"+server.HTTP+"/metrics", 200)
		must(t, err)
		suite.RefuseMarkedIDs(t, metrics, server.Name, "/metrics")
	}
	memory, err := suite.Fetch("http://"+node.HTTP+"/api/v1/memory", 200)
	must(t, err)
	suite.RefuseMarkedIDs(t, memory, "the console's memory by prefix")
}

// These commands show the keys of other clients, as in Redis.
func TestApplicationsOfInitCannotWatchOthers(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "shop")
	wantPrinted(t, true, "init --hosts db1,db2,db3 --application blog --out "+dir, "")
	c := unstarted(t, 1, "--acl-file", filepath.Join(dir, "db1", "users.acl"))
	c.Nodes[0].Password = "hush"
	c.Nodes[0].Flags = append(c.Nodes[0].Flags, "--requirepass", "hush")
	must(t, c.Start())
	for _, user := range []string{"application", "blog", "monitoring"} {
		for _, command := range []string{"SLOWLOG GET", "MONITOR", "ACL LOG"} {
			reply := suite.MustDo(t, c.Nodes[0], append([]string{"ACL", "DRYRUN", user}, strings.Fields(command)...)...)
			if !strings.Contains(fmt.Sprint(reply), "no permissions") {
				t.Errorf("%s may run %s: %v", user, command, reply)
			}
		}
	}
}
