package frameworks

import (
	_ "embed"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const user, otherUser = "4711", "815"

//go:embed without_preset.md
var outcomesWithoutPreset string

// CheckExpressPreset is CheckOtherPresets for Express, which needs only Node.js.
func CheckExpressPreset(t *testing.T) { checkPresets(t, need.Cases(1, expressApplications...)...) }

// CheckOtherPresets runs the applications through an agent: first without a policy and then
// with the commands that `holdfast sessions detect` prints. What happens without it must be what without_preset.md says.
func CheckOtherPresets(t *testing.T) { checkPresets(t, applications...) }

func checkPresets(t *testing.T, applications ...application) {
	need.Programs(t, "redis-cli")
	guide, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guide", "frameworks.md"))
	if err != nil {
		t.Fatal(err)
	}
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	for i, a := range applications {
		port := c.Base + 4 + i%5 // between those of the nodes and of the agent; PHP's workers are slow to free theirs
		t.Run(a.name, func(t *testing.T) {
			deletePolicies(t, agent)
			r := run{a, a.start(t, port, agent), agent, c.Nodes[0]}
			if row := r.withoutPreset(); !strings.Contains(outcomesWithoutPreset, row) {
				t.Errorf("without_preset.md lacks the row\n%s", row)
			}
			r.withPreset()
			r.withRecipe(string(guide))
			suite.MustDo(t, agent, "SESSION", "CHECK")
		})
	}
	suite.Agree(t, c)
}

func deletePolicies(t *testing.T, store *harness.Node) {
	for _, policy := range suite.MustDo(t, store, "POLICY", "LIST").([]any) {
		suite.MustDo(t, store, "POLICY", "DEL", policy.([]any)[0].(string))
	}
}

type run struct {
	application
	*site
	store *harness.Node
	node  *harness.Node // behind the store
}

// withoutPreset returns the application's row in without_preset.md.
func (r run) withoutPreset() string {
	r.everydayUse()
	afterLogout, deleteKey := "waits", r.deleteAllButLocks
	if !r.locks {
		deleteKey = r.flush
		b := r.newBrowser().logIn(user)
		afterLogout = b.race(b.logOut)
	}
	afterDelete := r.newBrowser().logIn(user).race(deleteKey)
	return fmt.Sprintf("| %s | `%s` | %s | %s |", r.name, r.options, afterLogout, afterDelete)
}

// deleteAllButLocks deletes PHP's sessions. A flush would also take a page's lock, without which Holdfast's handler saves nothing.
func (r run) deleteAllButLocks() {
	for _, key := range suite.MustDo(r.t, r.store, "KEYS", "*").([]any) {
		if !strings.HasSuffix(key.(string), "_LOCK") {
			suite.MustDo(r.t, r.store, "DEL", key.(string))
		}
	}
}

func (r run) withPreset() {
	r.flush()
	laptop, phone, other := r.newBrowser().logIn(user), r.newBrowser().logIn(user), r.newBrowser().logIn(otherUser)
	for _, command := range r.detect() {
		r.paste(command)
	}
	wait.For(r.t, func() error { // the sessions are older than the policy
		_, err := r.store.Do("SESSION", "COUNT", user)
		return err
	})
	laptop.sees(user + " 1")
	r.replies(2, "SESSION", "COUNT", user)
	r.indexes(2)
	r.replies(2, "SESSION", "REVOKE", "USER", user)
	r.indexes(0)
	laptop.sees(loggedOut)
	phone.sees(loggedOut)
	other.sees(otherUser + " 1")
	r.explainsEndings()

	r.everydayUse()
	r.replies(0, "SESSION", "COUNT", user)
	r.set("IDLE", "30m", "LIFETIME", "12h", "CAP", "5") // as the guide suggests
	r.everydayUse()

	revoke := func(*browser) { r.replies(1, "SESSION", "REVOKE", "USER", user) }
	for name, end := range map[string]func(*browser){"logout": (*browser).logOut, "revoke": revoke} {
		if r.locks && name == "logout" {
			continue
		}
		b := r.newBrowser().logIn(user)
		if back := b.race(func() { end(b) }); back != "no" {
			r.t.Fatalf("a slow request undid the %s: the %s is logged in", name, back)
		}
		r.replies(0, "SESSION", "COUNT", user)
		b.logIn(user).sees(user + " 1")
		b.logOut()
	}
	other.sees(otherUser + " 2")
	r.isCovered()
}

// withRecipe checks that the SHAPE in the guide's recipe for the application's preset, if there is one, fits its sessions.
func (r run) withRecipe(guide string) {
	recipe := regexp.MustCompile(`(?m)^ +(POLICY PRESET ` + regexp.QuoteMeta(r.options) + ` SHAPE .*\n)`).FindStringSubmatch(guide)
	if recipe == nil {
		return
	}
	deletePolicies(r.t, r.store)
	r.flush()
	r.paste(recipe[1])
	b := r.newBrowser().logIn(user)
	wait.For(r.t, func() error {
		_, err := r.store.Do("SESSION", "COUNT", user)
		return err
	})
	r.replies(1, "SESSION", "REVOKE", "USER", user)
	b.sees(loggedOut)
}

// isCovered checks that neither the status nor a revoke says that the policies miss sessions. The status may suspect
// dropped logins, because the user of these tests logs in again right after every late write.
func (r run) isCovered() {
	suite.MustDo(r.t, r.node, "DBSIZE") // the node has then applied every write
	status, _ := exec.Command(suite.Binary, "status", "--http", r.node.HTTP).CombinedOutput()
	revoke, err := exec.Command(suite.Binary, "sessions", "revoke", user, "--http", r.node.HTTP).CombinedOutput()
	if err != nil || strings.Contains(string(status), "under the prefix") || strings.Contains(string(status), "policy of the prefix") {
		r.t.Errorf("the sessions do not seem covered: %v\n%s%s", err, status, revoke)
	}
}

func (r run) everydayUse() {
	b := r.newBrowser()
	for range 2 {
		b.sees(loggedOut)
		b.logIn(user).sees(user+" 1", user+" 2", user+" 3")
		b.logOut()
	}
	b.sees(loggedOut)
}

// indexes checks how many sessions of the user the framework's own index lists, if it has one.
func (r run) indexes(sessions int64) {
	if r.index != "" {
		r.replies(sessions, "SCARD", r.index+user)
	}
}

var (
	trade       = regexp.MustCompile(`TOUCH|ANONYMOUS`)
	shapeOption = regexp.MustCompile(` SHAPE \S+`)
	anyCommand  = regexp.MustCompile(`POLICY .*\n`)
)

// detect returns the commands that are proposed for three logins.
func (r run) detect() []string {
	out, err := exec.Command(suite.Binary, "sessions", "detect", "--from", "redis://"+r.store.Addr).CombinedOutput()
	command := "POLICY PRESET " + r.options + "\n"
	if text := shapeOption.ReplaceAllString(string(out), ""); err != nil || !strings.Contains(text, " 3 with a user") || !strings.Contains(text, " 0 unreadable") ||
		strings.Count(text, "POLICY PRESET") != 1 || !strings.Contains(text, command) {
		r.t.Fatalf("want three users and %sholdfast sessions detect: %v\n%s", command, err, out)
	}
	if trade.Match(out) {
		r.t.Fatalf("want no policy that deletes or prolongs a session:\n%s", out)
	}
	return anyCommand.FindAllString(string(out), -1)
}

var (
	appliedPreset = regexp.MustCompile(`(?m)^Set: POLICY PRESET (.*)$`)
	prefixOption  = regexp.MustCompile(` PREFIX \S+`)
)

// setUp logs a user in, and leaves the rest to `holdfast sessions detect --apply`. prefix is the application's $KEY_PREFIX.
func (r run) setUp(prefix string) {
	laptop, other, knows := r.newBrowser().logIn(user), r.newBrowser(), "knows 1 session of 1 user"
	if prefix != "" { // one key may not show where its id begins
		other.logIn(otherUser)
		knows = "knows 2 sessions of 2 users"
	}
	apply := func() string {
		out, err := exec.Command(suite.Binary, "sessions", "detect", "--apply", "--from", "redis://"+r.store.Addr).CombinedOutput()
		if err != nil || !strings.Contains(string(out), knows) {
			r.t.Fatalf("holdfast sessions detect --apply: %v\n%s", err, out)
		}
		return string(out)
	}
	out := apply()
	set := appliedPreset.FindAllStringSubmatch(shapeOption.ReplaceAllString(out, ""), -1)
	fits := len(set) == 1 && set[0][1] == r.options
	if len(set) == 1 && prefix != "" {
		fits = strings.Contains(set[0][1], " PREFIX "+prefix) &&
			prefixOption.ReplaceAllString(set[0][1], "") == prefixOption.ReplaceAllString(r.options, "")
	}
	if !fits || trade.MatchString(out) {
		r.t.Fatalf("want the preset %s for the prefix %q, and nothing else\n%s", r.options, prefix, out)
	}
	if again := apply(); strings.Contains(again, "Set:") {
		r.t.Fatalf("a second run has changed the policies:\n%s", again)
	}
	if prefix == "" {
		other.logIn(otherUser)
	}
	r.replies(1, "SESSION", "REVOKE", "USER", user)
	laptop.sees(loggedOut)
	other.sees(otherUser + " 1")
}

func (r run) paste(command string) {
	host, port, _ := net.SplitHostPort(r.store.Addr)
	cli := exec.Command("redis-cli", "-h", host, "-p", port)
	cli.Stdin = strings.NewReader(command)
	if out, err := cli.CombinedOutput(); err != nil || string(out) != "OK\n" {
		r.t.Fatalf("%s: %s, %v", command, out, err)
	}
}

// set changes the policies of the preset's prefix.
func (r run) set(policies ...string) {
	suite.MustDo(r.t, r.store, append([]string{"POLICY", "SET", r.prefix()}, policies...)...)
}

func (r run) prefix() string {
	return suite.MustDo(r.t, r.store, "POLICY", "LIST").([]any)[0].([]any)[0].(string)
}

func (r run) flush() { suite.MustDo(r.t, r.store, "FLUSHALL") }

func (r run) replies(want int64, command ...string) {
	r.t.Helper()
	if got := suite.MustDo(r.t, r.store, command...); got != want {
		r.t.Fatalf("%s: %v, want %d", command, got, want)
	}
}
