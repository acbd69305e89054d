package frameworks

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// storeSessions writes an Express session for each piece of data.
func storeSessions(t *testing.T, store *harness.Node, prefix string, data ...string) {
	for i, entries := range data {
		suite.MustDo(t, store, "SET", fmt.Sprintf("%s%032d", prefix, i), `{"cookie":{"originalMaxAge":null},`+entries+"}")
	}
}

// What `holdfast sessions detect --apply` makes of the policies and keys that it meets. A second run changes nothing more.
func TestApply(t *testing.T) {
	t.Parallel()
	agent := suite.StartAgent(t, suite.Start(t), 1)
	const users, guests = `"uid":7 "uid":7 "uid":8 "cart":1`, `"uid":7 "uid":0 "uid":0 "uid":0`
	const preset, path = "POLICY PRESET express PATH ", " user @json.uid"
	const usual, shape = "fence 10m mark login", " shape [A-Za-z0-9_,-]{32}"
	tests := []struct {
		name, data, before string
		succeeds           bool
		says, policies     string
	}{
		{"no policy", users, "PING", true, "knows 3 sessions of 2 users here, and 1 without", usual + shape + path},
		{"a cache", users, `MSET sess:page <p> sess:cart:7 {"uid":7}`, true, "knows 3 sessions", usual + shape + path},
		{"records under a policy", users, preset + `uid;SET sess:order:1 {"uid":7}`, true, "knows 3 sessions", usual + shape + path},
		{"other data under default prefixes", users, "MSET session:count abc session_config x", true, "knows 3", usual + shape + path},
		{"a counter", users, "INCR sess:rate", true, "knows 3 sessions", usual + shape + path},
		{"a queue", users, "RPUSH sess:jobs 1", true, "knows 3 sessions", usual + shape + path},
		{"guests", guests, "PING", true, "knows 1 session of 1 user", "fence 10m guest 0 mark login" + shape + path},
		{"guests under a policy", guests, preset + "uid", true, "GUEST 0", "fence 10m guest 0 mark login" + shape + path},
		{"a real user 0", guests, preset + "uid GUEST off", true, "knows 4 sessions", "fence 10m guest off mark login" + shape + path},
		{"perhaps a guest", `"uid":7 "uid":0`, "PING", false, "PATH uid GUEST 0", ""},
		{"two paths", `"uid":7 "userId":8`, "PING", false, "at userId or at uid", ""},
		{"nobody", `"cart":1`, "PING", false, "Log in", ""},
		{"a wrong path", users, preset + "x;POLICY SET sess: FENCE 1h MARK off TOUCH 0%", true, "knows 3", "fence 1h mark off" + shape + " touch 0%" + path},
		{"a wrong framework", users, "POLICY PRESET spring PREFIX sess:", true, "knows 3", usual + shape + path},
		{"anonymous sessions that must stay", users, preset + "uid;POLICY SET sess: ANONYMOUS keep", true, "knows 3", "anonymous keep " + usual + shape + path},
		{"a path of one's own", `"who":7`, preset + "who", true, "knows 1", usual + shape + " user @json.who"},
		{"a path that finds others", users, preset + "cart", false, "another place", usual + " user @json.cart"},
		{"a choice between two paths", `"uid":7,"accountId":1`, preset + "uid", true, "knows 1", usual + shape + path},
		{"a policy that misses a role", `"uid":7 "adminId":1`, preset + "uid", false, "or at adminId", usual + path},
		{"a company as the user", `"uid":7,"org":1 "uid":8,"org":1`, preset + "org", false, "PATH uid", usual + " user @json.org"},
		{"a shape of one's own", users, preset + "uid;POLICY SET sess: SHAPE [0-9]{9,99}", true, "stays", usual + " shape [0-9]{9,99}" + path},
		{"no protection on purpose", users, "POLICY SET sess: FENCE off", true, "on purpose", "fence off"},
		{"a trial", users, preset + "uid OBSERVE", false, "a trial is running", "fence 10m,observe mark login" + path},
		{"no fence", users, preset + "uid;POLICY SET sess: FENCE off", false, "FENCE off", "fence off mark login" + path},
		{"a damaged session", users, "SET sess:" + strings.Repeat("f", 32) + " {", false, "cannot read 1 key", usual + shape + path},
		{"a preset's mark of 0.6.0", users, preset + "uid;POLICY SET sess: PRESET express mark logout", true, "MARK login", usual + shape + path},
		{"a mark of one's own", users, preset + "uid;POLICY SET sess: MARK logout", true, "knows 3", "fence 10m mark logout" + shape + path},
		{"a wrong path of one's own", users, "POLICY SET sess: USER @json.x", false, "which you have set", "user @json.x"},
	}
	for _, test := range need.Cases(13, tests...) {
		suite.MustDo(t, agent, "FLUSHALL")
		suite.MustDo(t, agent, "POLICY", "DEL", "sess:")
		storeSessions(t, agent, "sess:", strings.Fields(test.data)...)
		for line := range strings.SplitSeq(test.before, ";") {
			suite.MustDo(t, agent, strings.Fields(line)...)
		}
		for _, says := range []string{test.says, ""} {
			out, err := exec.Command(suite.Binary, "sessions", "detect", "--apply", "--nodes", agent.Addr).CombinedOutput()
			policies := strings.NewReplacer("[sess: ", "", "] ", " ").Replace(fmt.Sprint(suite.MustDo(t, agent, "POLICY", "LIST")))
			policies = strings.Trim(policies, "[]")
			if (err == nil) != test.succeeds || !strings.Contains(string(out), says) || policies != test.policies {
				t.Errorf("%s: got the policies %q, want %q and the text %q: %v\n%s", test.name, policies, test.policies, says, err, out)
			}
		}
	}
	suite.MustDo(t, agent, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@dangerous", "+info")
	says(t, "sessions detect --apply redis://app:secret@"+agent.Addr, false, "an ACL user who may run INFO and POLICY and read all keys")
}

// ANONYMOUS evict is the operator's choice, so --apply leaves it. It says what that risks and how to narrow it, also where it declines
// everything else.
func TestApplyLeavesEvict(t *testing.T) {
	t.Parallel()
	for name, data := range map[string]string{"succeeds": `"uid":7`, "declines": `"adminId":1`} {
		t.Run(name, func(t *testing.T) {
			s := startSmallStore(t)
			s.paste("POLICY SET sess: ANONYMOUS evict")
			suite.Do(t, s.conn, "SET", s.newKey("sess:"), sessionStart+data+"}")
			out, err := exec.Command(suite.Binary, "sessions", "detect", "--apply", "--nodes", s.node.Addr).CombinedOutput()
			if (err == nil) != (name == "succeeds") || !strings.Contains(string(out), evictRisk) {
				t.Fatalf("want the risk of ANONYMOUS evict: %v\n%s", err, out)
			}
			s.hasPolicy("anonymous evict")
			s.follow(string(out), `never read, paste into redis-cli:\s+(.*)`)
			s.hasPolicy("anonymous unread")
		})
	}
}

// The database in a URL selects applications, but a policy reaches the other databases too.
func TestApplyToOneDatabase(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	apply := "sessions detect --apply redis://" + node.Addr
	storeSessions(t, node, "sess:", `"uid":7`)
	storeSessions(t, node, "blog:", `"uid":7`)
	suite.MustDo(t, node, "SWAPDB", "0", "1")
	says(t, apply+"/0", false, "look like sessions lie outside database 0")
	storeSessions(t, node, "sess:", `"uid":8`)
	storeSessions(t, node, "shop:", `"uid":8`)
	says(t, apply+"/0", false, "keys of this form also lie outside database 0")
	got := fmt.Sprint(suite.MustDo(t, node, "POLICY", "LIST"))
	if got != "[[shop: fence 10m] [shop: mark login] [shop: shape [A-Za-z0-9_,-]{32}] [shop: user @json.uid]]" {
		t.Errorf("got the policies %s, want a preset on shop: alone", got)
	}

	// The operator may paste the command in spite of the other database, and must know of any further doubt.
	storeSessions(t, node, "sess:", `"uid":8`, `"adminId":1`)
	says(t, apply+"/0", false, "The user may be at uid or at adminId")
}

// Records that look like sessions must not take the fence from encrypted sessions, which no sample can recognize.
func TestApplyKeepsFenceOfUnreadableSessions(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	suite.MustDo(t, node, "POLICY", "SET", "sess:", "SHAPE", "[a-z]{20}", "FENCE", "10m,all", "TOUCH", "0%")
	suite.MustDo(t, node, "SET", "sess:"+strings.Repeat("x", 20), "encrypted")
	storeSessions(t, node, "sess:", `"uid":7`)
	before := fmt.Sprint(suite.MustDo(t, node, "POLICY", "LIST"))

	says(t, "status --http "+node.HTTP, true, "widen it, or give them another prefix")
	says(t, "sessions detect --nodes "+node.Addr, true, "Issue: the policy in force has another SHAPE")
	says(t, "sessions detect --apply --nodes "+node.Addr, false, "Issue: the policy in force has another SHAPE")
	if after := fmt.Sprint(suite.MustDo(t, node, "POLICY", "LIST")); after != before {
		t.Errorf("got the policies %s, want %s", after, before)
	}
}

// A SHAPE could take sessions from a policy that works, so only a sample of all its keys justifies one.
func TestApplyKeepsProtection(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	apply := "sessions detect --apply --nodes " + node.Addr
	suite.MustDo(t, node, "POLICY", "PRESET", "express", "PATH", "uid")
	storeSessions(t, node, "sess:", `"uid":7`, `"uid":7`, `"uid":7`)
	says(t, apply+" --samples 2", true, "lacks a SHAPE")
	storeSessions(t, node, "sess:admin:", `"uid":7`)
	suite.MustDo(t, node, "SET", "sess:cart:7", `{"uid":7}`)
	says(t, apply, false, "Issue: some sessions share their policy with other records")
	says(t, "status --http "+node.HTTP, true, "share their policy with other records")
	suite.MustDo(t, node, "POLICY", "PRESET", "express", "PREFIX", "sess:admin:", "PATH", "uid")
	says(t, apply, true, "Set: POLICY SET sess: SHAPE")
	says(t, "sessions revoke 7 --prefix sess: --http "+node.HTTP, true, "Sessions revoked: 3")
	says(t, "sessions revoke 7 --http "+node.HTTP, true, "Sessions revoked: 1")
}
