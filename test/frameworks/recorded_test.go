package frameworks

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// recordedSession is a row of testdata/recorded_sessions.txt.
type recordedSession struct {
	user string // "" for a guest
	key  string
}

// replay is a cluster that holds recorded sessions.
type replay struct {
	t        *testing.T
	node     *harness.Node
	sessions []recordedSession // those that have not been revoked
}

// `sessions detect` may decline the sessions of a library that it does not know, but it misreads none, and with --user it protects them.
func TestRecordedSessions(t *testing.T) {
	t.Parallel()
	for _, library := range need.Cases(1, "tower", "actix-0.11", "actix-0.12") {
		for _, idType := range need.Cases(1, "integer", "string") {
			t.Run(library+"-"+idType, func(t *testing.T) {
				r := &replay{t: t, node: suite.Start(t).Nodes[0]}
				r.store(library + "-" + idType)
				r.appliesWithoutMisreading()
				r.applies("knows 3 sessions of 2 users here", "--user", "4711")
				r.revokes("4711", 2)
				r.revokes("815", 1)
			})
		}
	}
}

// pretix logs its staff in through Django, and its customers under an entry of its own. --user adds the second path to the first.
func TestRecordedSecondLogin(t *testing.T) {
	t.Parallel()
	r := &replay{t: t, node: suite.Start(t).Nodes[0]}
	status := "status --http " + r.node.HTTP
	r.store("pretix-staff")
	r.applies("knows 3 sessions of 2 users here")
	says(t, status, true, "Healthy")

	r.store("pretix-customers")
	says(t, status, true, "but the policy finds no user in them")
	r.appliesWithoutMisreading()
	r.applies("knows 6 sessions of 4 users here", "--user", "4711")
	says(t, status, true, "Healthy")
	r.revokes("4711", 2)
	r.revokes("12", 2)
	says(t, status, true, "Healthy")
}

// store writes the sessions of a recording with their TTLs.
func (r *replay) store(recording string) {
	file, err := os.ReadFile("testdata/recorded_sessions.txt")
	must(r.t, err)
	for line := range strings.SplitSeq(string(file), "\n") {
		row, found := strings.CutPrefix(line, recording+" ")
		if !found {
			continue
		}
		columns := strings.SplitN(row, " ", 4)
		user, key, ttl := strings.TrimPrefix(columns[0], "-"), columns[1], columns[2]
		value, err := strconv.Unquote(columns[3])
		must(r.t, err)
		suite.MustDo(r.t, r.node, "SET", key, value, "EX", ttl)
		r.sessions = append(r.sessions, recordedSession{user, key})
	}
}

func (r *replay) apply(flags ...string) (string, error) {
	arguments := append([]string{"sessions", "detect", "--apply", "--nodes", r.node.Addr}, flags...)
	out, err := exec.Command(suite.Binary, arguments...).CombinedOutput()
	return string(out), err
}

// applies checks that `sessions detect --apply` succeeds at the first attempt, and prints a text.
func (r *replay) applies(want string, flags ...string) {
	r.t.Helper()
	if out, err := r.apply(flags...); err != nil || !strings.Contains(out, want) {
		r.t.Fatalf("sessions detect --apply %q: want %q: %v\n%s", flags, want, err, out)
	}
}

// appliesWithoutMisreading checks that `sessions detect --apply` gives no session a wrong user, and that it fails and asks for
// --user if it leaves a login without one.
func (r *replay) appliesWithoutMisreading() {
	r.t.Helper()
	out, err := r.apply()
	declines := err != nil && strings.Contains(out, "--user")
	for _, s := range r.sessions {
		got := r.userOf(s.key)
		if got != s.user && (got != "" || !declines) {
			r.t.Errorf("the user of %s is %q, want %q: %v\n%s", s.key, got, s.user, err, out)
			return
		}
	}
}

// userOf returns the user whom the policies find in a session, or "".
func (r *replay) userOf(key string) (user string) {
	for field := range slices.Chunk(suite.MustDo(r.t, r.node, "SESSION", "EXPLAIN", key).([]any), 2) {
		if field[0] == "user" {
			user, _ = field[1].(string)
		}
	}
	return user
}

// revokes checks that `sessions revoke` ends exactly the sessions of a user, and reports no gap.
func (r *replay) revokes(user string, sessions int) {
	r.t.Helper()
	out, err := exec.Command(suite.Binary, "sessions", "revoke", user, "--http", r.node.HTTP).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Sessions revoked: "+strconv.Itoa(sessions)) {
		r.t.Fatalf("want %d revoked sessions of user %s: %v\n%s", sessions, user, err, out)
	}
	for _, s := range r.sessions {
		if exists := suite.MustDo(r.t, r.node, "EXISTS", s.key) == int64(1); exists == (s.user == user) {
			r.t.Errorf("after the revoke of user %s, the session %s of %q exists: %v", user, s.key, s.user, exists)
		}
	}
	r.sessions = slices.DeleteFunc(r.sessions, func(s recordedSession) bool { return s.user == user })
}
