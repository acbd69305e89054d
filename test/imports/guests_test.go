//go:build long

package imports

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// The old store has oldSessions sessions of about 1 KB, of which every tenth has a user.
const oldSessions, oldUsers = 3000, oldSessions / 10

func oldID(i int) string {
	if i%10 == 9 {
		return fmt.Sprint("user", i)
	}
	return fmt.Sprint("guest", i)
}

func sessionOf(id string) string {
	field := "cart"
	if strings.HasPrefix(id, "user") {
		field = "user"
	}
	return fmt.Sprintf(`{"cookie":{"expires":"2099-01-01T00:00:00Z"},%q:%q,"pad":%q}`, field, id, strings.Repeat("x", 1000))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// target is a cluster of one node into which a test imports.
type target struct {
	*harness.Node
	t *testing.T
}

func startTarget(t *testing.T) target {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1})
	must(t, err)
	suite.EndsWith(t, c)
	must(t, c.Start())
	return target{c.Nodes[0], t}
}

func (s target) do(line string) any {
	s.t.Helper()
	return suite.MustDo(s.t, s.Node, strings.Fields(line)...)
}

// reset empties the target, gives it a maxmemory, and sets the policy ANONYMOUS for the prefix sess:.
func (s target) reset(maxmemory, anonymous string) {
	wait.For(s.t, func() error {
		_, err := s.Do("POLICY", "SET", "sess:", "USER", "@json.user", "ANONYMOUS", "unread") // it needs cluster version 8
		return err
	})
	s.do("FLUSHALL")
	s.do("POLICY SET sess: ANONYMOUS " + anonymous)
	s.do("CONFIG SET maxmemory " + maxmemory)
}

func (s target) crawl(name string) {
	s.do("SET sess:local " + sessionOf("user"))
	must(s.t, harness.Fill(s.Addr, 6000, func(i int) []string { return []string{"SET", fmt.Sprint("sess:", name, i), sessionOf(name)} }))
}

// count returns how many keys match a pattern, in the databases 0 and 1.
func (s target) count(pattern string) (n int) {
	conn := suite.DialNode(s.t, s.Node)
	for _, db := range []string{"0", "1"} {
		suite.Do(s.t, conn, "SELECT", db)
		n += len(suite.Do(s.t, conn, "KEYS", pattern).([]any))
	}
	return n
}

func (s target) wantCount(pattern string, want int) {
	s.t.Helper()
	if got := s.count(pattern); got != want {
		s.t.Errorf("got %d keys %s, want %d", got, pattern, want)
	}
}

// imports runs holdfast import, checks its exit status and output, and returns the numbers of its summary by label.
func (s target) imports(status int, args []string, wants ...string) map[string]int {
	s.t.Helper()
	command := exec.CommandContext(s.t.Context(), suite.Binary, append([]string{"import"}, args...)...)
	command.Env = append(os.Environ(), "HOLDFAST_TO="+s.Addr)
	out, _ := command.CombinedOutput()
	suite.RefuseMarkedIDs(s.t, string(out), args...)
	for _, want := range append(wants, "") {
		if got := command.ProcessState.ExitCode(); got != status || !strings.Contains(string(out), want) {
			s.t.Fatalf("%v: status %d, want %d and %q in\n%s", args, got, status, want, out)
		}
	}
	s.t.Logf("%s", out)
	counts := map[string]int{}
	for _, line := range regexp.MustCompile(`(?m)^ *(\d+) ([^,\n]*)`).FindAllStringSubmatch(string(out), -1) {
		counts[line[2]], _ = strconv.Atoi(line[1])
	}
	return counts
}

// startOldRedis starts a Redis, runs commands there, and returns the arguments that import its keys in each way.
func startOldRedis(t *testing.T, commands [][]string, flags ...string) map[string][]string {
	dir := t.TempDir()
	redis := suite.StartRedis(t, append(flags, "--dir", dir, "--appendonly", "yes")...)
	_, err := suite.DialNode(t, redis).Pipeline(append(commands, []string{"SAVE"})...)
	must(t, err)
	return map[string][]string{"redis": {"redis", "redis://" + redis.Addr},
		"rdb": {"rdb", filepath.Join(dir, "dump.rdb")}, "aof": {"rdb", filepath.Join(dir, "appendonlydir")}}
}

// oldStores returns the arguments that import the old store's sessions from each kind of source. In Redis, half of them
// are in database 1.
func oldStores(t *testing.T) map[string][]string {
	var commands [][]string
	var documents []byte
	files, export := t.TempDir(), filepath.Join(t.TempDir(), "sessions.json")
	for i := range oldSessions {
		id := oldID(i)
		commands = append(commands, []string{"SELECT", strconv.Itoa(2 * i / oldSessions)}, []string{"SET", "sess:" + id, sessionOf(id)})
		must(t, os.WriteFile(filepath.Join(files, id+".json"), []byte(sessionOf(id)), 0o600))
		document, _ := json.Marshal(map[string]string{"_id": id, "session": sessionOf(id)})
		documents = append(append(documents, document...), '\n')
	}
	must(t, os.WriteFile(export, documents, 0o600))
	sources := startOldRedis(t, commands)
	sources["file-store"], sources["mongo"] = []string{"file-store", files}, []string{"mongo-dump", export}
	return sources
}

func TestImportLargerThanTheRoomTakesAllUsers(t *testing.T) {
	node := startTarget(t).Node
	for name, source := range oldStores(t) {
		for _, c := range []struct{ anonymous, eviction string }{{"keep", ""}, {"unread", ""}, {"evict", ""}, {"unread", "allkeys-lru"}} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				s := target{node, t}
				s.reset("1mb", c.anonymous)
				s.do("CONFIG SET maxmemory-policy " + cmp.Or(c.eviction, "noeviction"))
				counts := s.imports(1, source, "all sessions of users had room", "raise its maxmemory")
				s.wantCount("sess:user*", oldUsers)
				s.wantCount("*", counts["taken"])
				if counts["read"] != oldSessions || counts["taken"] < 2*oldUsers {
					t.Errorf("got the summary %v", counts)
				}
				counts = s.imports(1, source, "all sessions of users had room")
				s.wantCount("sess:user*", oldUsers)
				if counts["left out: there already"] < oldUsers {
					t.Errorf("got the summary %v from the second import", counts)
				}

				s.do("CONFIG SET maxmemory 8mb")
				s.imports(0, source)
				s.wantCount("*", oldSessions)
			})
		}
	}
}

func TestImportedGuestsOutliveACrawler(t *testing.T) {
	node := startTarget(t).Node
	sources := oldStores(t)
	for name, source := range sources {
		t.Run(name, func(t *testing.T) {
			s := target{node, t}
			s.reset("5mb", "unread")
			s.crawl("before")
			s.imports(0, source, fmt.Sprint(oldSessions, " taken"))
			s.crawl("after")
			s.wantCount("sess:user*", oldUsers)
			s.wantCount("sess:guest*", oldSessions-oldUsers)
		})
	}
}

func TestImportSaysThatUsersDoNotFit(t *testing.T) {
	s := startTarget(t)
	for _, source := range oldStores(t) {
		s.reset("1mb", "unread")
		s.do("SETRANGE cache 900000 x")
		counts := s.imports(1, append(source, "--batch", "20"), "OOM", "may include sessions of users", "raise its maxmemory")
		s.wantCount("sess:user*", counts["taken"])
		s.wantCount("sess:guest*", 0)
	}
}

func TestMergingPrefersTheUserToAGuestOfTheSameName(t *testing.T) {
	s := startTarget(t)
	user, guest := sessionOf("user"), sessionOf("guest")
	for _, source := range startOldRedis(t, [][]string{{"MSET", "sess:a", user, "sess:b", guest}, {"SELECT", "1"}, {"MSET", "sess:a", guest, "sess:b", user}}) {
		for _, replace := range []string{"--replace=false", "--replace"} {
			s.reset("1mb", "unread")
			s.imports(0, append(source, "--db", "0", replace), "2 taken", "2 left out: there already")
			if got := s.do("SESSION COUNT user"); got != int64(2) {
				t.Errorf("%v %s: the user has %v sessions, want 2", source, replace, got)
			}
		}
	}
}

// The expires: keys of Spring's guests would fill the target by themselves.
func TestImportOfSpringTakesUsersWithTheirCompanions(t *testing.T) {
	const prefix = "spring:session:sessions:"
	var commands [][]string
	for i := range oldSessions {
		id := oldID(i)
		save := []string{"HSET", prefix + "s-" + id, "pad", strings.Repeat("x", 200)}
		if strings.HasPrefix(id, "user") {
			save = append(save, "principal", id)
		}
		commands = append(commands, save, []string{"SET", prefix + "expires:s-" + id, strings.Repeat("x", 200)})
	}
	sources := startOldRedis(t, commands)
	sources["redis without DUMP"] = startOldRedis(t, commands, "--rename-command", "DUMP", "")["redis"]
	s := startTarget(t)
	for _, source := range sources {
		s.reset("500kb", "keep")
		s.do("POLICY SET " + prefix + " FIELD principal ENDED maxInactiveInterval ANONYMOUS unread")
		counts := s.imports(1, source, "all sessions of users had room", fmt.Sprint(2*oldSessions, " read"))
		s.wantCount(prefix+"s-user*", oldUsers)
		s.wantCount(prefix+"expires:s-user*", oldUsers)
		s.wantCount("*", counts["taken"])
	}
}

func TestImportNoticesAPolicyThatIsSetMeanwhile(t *testing.T) {
	s := startTarget(t)
	s.reset("1mb", "unread")
	s.do("POLICY DEL sess:")
	command := exec.CommandContext(t.Context(), suite.Binary, "import", "mongo-dump", "-", "--batch", "1", "--to", s.Addr)
	input, err := command.StdinPipe()
	must(t, err)
	must(t, command.Start())
	send := func(name string) {
		for i := range 300 { // more than the import reads ahead
			must(t, json.NewEncoder(input).Encode(map[string]string{"_id": fmt.Sprint(name, i), "session": sessionOf(name)}))
		}
	}
	send("early")
	wait.Until(t, "the first sessions are imported", func() bool { return s.count("*") > 0 })
	s.do("POLICY SET sess: USER @json.user ANONYMOUS unread")
	send("late")
	must(t, input.Close())
	must(t, command.Wait())
	s.crawl("crawler")
	s.wantCount("sess:late*", 300)
}

// Under LRU, a full store is normal, and has room for whatever is new.
func TestImportUnderLRUMakesRoomForGuests(t *testing.T) {
	node := startTarget(t).Node
	for name, source := range oldStores(t) {
		t.Run(name, func(t *testing.T) {
			s := target{node, t}
			s.reset("6mb", "unread")
			s.do("CONFIG SET maxmemory-policy allkeys-lru")
			s.crawl("before")
			s.imports(0, source, fmt.Sprint(oldSessions, " taken"))
		})
	}
}
