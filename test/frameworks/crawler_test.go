package frameworks

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm/wire"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Phrases of `holdfast status`, and its exit statuses.
const (
	evictRisk      = "so it empties carts, and logs out people whose login the policy cannot see"
	maybeLoggedOut = "People may have been logged out"
	youngEvicted   = "logins in progress can fail"

	working, critical = 0, 1
)

// smallStore is a cluster whose maxmemory holds about 400 of a crawler's sessions, which have the format of Express.
type smallStore struct {
	t      *testing.T
	node   *harness.Node
	conn   *harness.Conn
	ids    int // how many key names are taken
	logins int // how many sessions the user 7 has
}

// startSmallStore returns a store with one login, and with the policies of Express apart from ANONYMOUS.
func startSmallStore(t *testing.T) *smallStore {
	node := suite.Start(t).Nodes[0]
	s := &smallStore{t: t, node: node, conn: suite.DialNode(t, node)}
	s.paste("CONFIG SET maxmemory 500000")
	s.paste("POLICY SET sess: USER @json.uid FENCE 10m MARK login SHAPE [0-9]{32}")
	s.logIn()
	return s
}

// While ANONYMOUS unread makes room, the status offers no wider policy. It is critical for as long as young sessions evict each other.
func TestAdviceWhileUnreadSessionsMakeRoom(t *testing.T) {
	t.Parallel()
	s := startSmallStore(t)
	s.paste("POLICY SET sess: ANONYMOUS unread")
	var guests []string
	for range 80 { // enough for the status to name their share
		key := s.newKey("sess:")
		suite.Do(t, s.conn, "SET", key, guestSession)
		suite.Do(t, s.conn, "GET", key)
		guests = append(guests, key)
	}
	s.crawl(1000)
	s.logIn()
	if left := suite.Do(t, s.conn, append([]string{"EXISTS"}, guests...)...); left != int64(len(guests)) {
		t.Errorf("%d of %d guests who had come back are left", left, len(guests))
	}
	s.lacks(s.status(critical, youngEvicted, "Add memory"), "ANONYMOUS evict", maybeLoggedOut)

	s.paste("CONFIG SET maxmemory 1000000")
	s.lacks(s.status(working, "only those that no browser had come back to"), youngEvicted, "ANONYMOUS evict", maybeLoggedOut)
}

// The status offers ANONYMOUS unread while there is room for it to work, and says what it costs.
func TestUnreadIsOfferedEarly(t *testing.T) {
	t.Parallel()
	s := startSmallStore(t)
	s.crawl(240)
	s.follow(s.status(working, "take more memory than is free", "the cart or login form"), `Or run (POLICY SET \S+ ANONYMOUS unread)`)
	s.crawl(1000)
	s.logIn()
}

const sessionStart = `{"cookie":{"originalMaxAge":null},`

var guestSession = sessionStart + `"data":"` + strings.Repeat("x", 900) + `"}`

func (s *smallStore) newKey(prefix string) string {
	s.ids++
	return fmt.Sprintf("%s%032d", prefix, s.ids)
}

// logIn stores a user's session, which is larger than a guest's, and checks that all earlier ones are left.
func (s *smallStore) logIn() {
	s.t.Helper()
	s.logins++
	suite.Do(s.t, s.conn, "SET", s.newKey("sess:"), strings.Replace(guestSession, sessionStart, sessionStart+`"uid":7,`, 1))
	if got := suite.Do(s.t, s.conn, "SESSION", "COUNT", "7"); got != int64(s.logins) {
		s.t.Fatalf("%d of %d sessions are left", got, s.logins)
	}
}

// crawl stores guests' sessions, none of which may be refused.
func (s *smallStore) crawl(sessions int) {
	s.t.Helper()
	if s.refuses("sess:", guestSession, sessions) {
		s.t.Fatal("a new session got OOM")
	}
}

// fill stores more keys with a value of about 1 kB than fit.
func (s *smallStore) fill(prefix, value string) {
	s.t.Helper()
	if !s.refuses(prefix, value, 1000) {
		s.t.Fatal("memory never became full")
	}
}

// refuses stores new keys, and reports whether any got OOM.
func (s *smallStore) refuses(prefix, value string, keys int) bool {
	var commands [][]string
	for range keys {
		commands = append(commands, []string{"SET", s.newKey(prefix), value})
	}
	return s.getsOOM(commands)
}

func (s *smallStore) logOutUntilFull() {
	var commands [][]string
	for i := range 3000 {
		key := s.newKey("sess:")
		commands = append(commands, []string{"SET", key, sessionStart + `"uid":` + strconv.Itoa(100+i) + "}"}, []string{"DEL", key})
	}
	if !s.getsOOM(commands) {
		s.t.Fatal("fences never filled the memory")
	}
}

// getsOOM sends a pipeline, and reports whether any command got OOM. No other error may occur.
func (s *smallStore) getsOOM(commands [][]string) (refused bool) {
	replies, err := s.conn.Pipeline(commands...)
	must(s.t, err)
	for _, reply := range replies {
		if failure, failed := reply.(harness.Error); failed {
			if !strings.HasPrefix(failure.Error(), "OOM") {
				s.t.Fatal(failure)
			}
			refused = true
		}
	}
	return refused
}

// status waits until `holdfast status` has an exit status and prints some texts, and returns its output on one line.
func (s *smallStore) status(exitStatus int, texts ...string) (printed string) {
	s.t.Helper()
	wait.For(s.t, func() error {
		command := exec.Command(suite.Binary, "status", "--http", s.node.HTTP)
		out, err := command.CombinedOutput()
		printed = strings.Join(strings.Fields(string(out)), " ")
		if command.ProcessState.ExitCode() != exitStatus {
			return errors.Join(fmt.Errorf("want the exit status %d after\n%s", exitStatus, out), err)
		}
		for _, text := range texts {
			if !strings.Contains(printed, text) {
				return fmt.Errorf("%q is missing in\n%s", text, out)
			}
		}
		return nil
	})
	return printed
}

func (s *smallStore) lacks(printed string, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if strings.Contains(printed, text) {
			s.t.Errorf("the status says %q: %s", text, printed)
		}
	}
}

// follow runs the commands that the groups of a pattern find in some advice.
func (s *smallStore) follow(advice, pattern string) {
	s.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(advice)
	if match == nil {
		s.t.Fatalf("there is nothing like %s in: %s", pattern, advice)
	}
	for _, line := range match[1:] {
		s.paste(line)
	}
}

// paste splits a line as redis-cli does, and runs it.
func (s *smallStore) paste(line string) {
	s.t.Helper()
	words, _ := wire.SplitWords([]byte(line), nil)
	var command []string
	for _, word := range words {
		command = append(command, string(word))
	}
	suite.Do(s.t, s.conn, command...)
}

func (s *smallStore) hasPolicy(policy string) {
	s.t.Helper()
	if policies := fmt.Sprint(suite.Do(s.t, s.conn, "POLICY", "LIST")); !strings.Contains(policies, "[sess: "+policy+"]") {
		s.t.Errorf("got the policies %s, want %s", policies, policy)
	}
}
