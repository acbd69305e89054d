package consistency

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm/session"
)

// logins are fenced sessions that clients end in every way while others keep saving them. None comes back,
// and the index lists exactly those that exist. Under a second prefix, policies change at random; the index must equal a
// full scan all the same.
type logins struct {
	fenced atomic.Bool // the policy is set

	mu     sync.Mutex
	all    []*login
	active []*login // acknowledged; the latest ones
}

type login struct {
	key, user string
	ended     atomic.Bool // by a command that was answered
}

const (
	loginUsers   = 8
	activeLogins = 24
)

// Postponed reports whether an error reply refuses a command of sessions for a good reason that passes.
func Postponed(said string) bool {
	return strings.HasPrefix(said, "TRYAGAIN existing sessions") || strings.Contains(said, "needs cluster version")
}

func (l *logins) step(c *Client) {
	if !l.fenced.Load() {
		if _, out := c.Do("POLICY", "SET", "login:", "USER", "@text", "FENCE", "30d"); out == Done {
			l.fenced.Store(true)
		}
		return
	}
	l.mu.Lock()
	active := slices.Clone(l.active)
	l.mu.Unlock()
	n := c.dice.IntN(100)
	if len(active) == 0 || n < 5 {
		l.logIn(c)
		return
	}
	switch s := active[c.dice.IntN(len(active))]; {
	case n < 30 || c.napped:
		s.check(c)
	case n < 34:
		s.end(c, active)
	case n < 50:
		saves := [][]string{{"SET", s.key, s.user}, {"MSET", s.key, s.user, "login-saved", s.key},
			{"EVAL", "redis.call('set', KEYS[2], ARGV[1]) return redis.call('rename', KEYS[2], KEYS[1])", "2", s.key, "login-draft", s.user}}
		c.Do(saves[c.dice.IntN(len(saves))]...)
	case n < 70:
		c.Do(wildCommand(c)...)
	}
}

func (l *logins) logIn(c *Client) {
	l.mu.Lock()
	s := &login{key: fmt.Sprint("login:", len(l.all)), user: fmt.Sprint("user", c.dice.IntN(loginUsers))}
	l.all = append(l.all, s)
	l.mu.Unlock()
	if _, out := c.Do("SET", s.key, s.user); out != Done {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.active = append(l.active[max(0, len(l.active)-activeLogins):], s)
}

// end logs out or revokes a session, or revokes all of its user.
func (s *login) end(c *Client, active []*login) {
	endings := [][]string{{"DEL", s.key}, {"SET", s.key, ""}, {"SESSION", "REVOKE", "HANDLE", session.HandleOf([]byte(s.key)).String()},
		{"SESSION", "REVOKE", "USER", s.user}}
	command, ended := endings[c.dice.IntN(len(endings))], []*login{s}
	if slices.Contains(command, "USER") {
		ended = slices.DeleteFunc(active, func(other *login) bool { return other.user != s.user })
	}
	_, out := c.Do(command...)
	for _, s := range ended {
		if out == Done {
			s.ended.Store(true)
		}
	}
}

func (s *login) check(c *Client) {
	ended := s.ended.Load()
	if value, out := c.Do("GET", s.key); out == Done && ended && value == s.user {
		c.Find("%s has come back after its end, at %s", s.key, c.Node)
	}
}

func wildCommand(c *Client) []string {
	pick := func(words ...string) string { return words[c.dice.IntN(len(words))] }
	key := func() string { return fmt.Sprint("wild:", c.dice.IntN(20)) }
	limit := func() string { return pick("", "500ms", "4s") }
	switch n := c.dice.IntN(40); {
	case n == 0:
		prefix, user := "wild:", pick("@text", "@text", "@json", "@json.u")
		if c.dice.IntN(3) == 0 {
			prefix, user = "wild:1", pick(user, "") // only this one may lack a user, or its limits would be refused
		}
		return []string{"POLICY", "SET", prefix, "USER", user, "CAP", pick("", "1", "3"),
			"FENCE", pick("", "1s", "1s,all", "1s,delete"), "LIFETIME", limit(), "IDLE", limit(), "PROBATION", limit(), "TOUCH", pick("0%", "20%")}
	case n < 16:
		return []string{"SET", key(), pick("1", "2", "x", "", `{"u":1}`, `{"u":2}`, `{"cart":1}`), "PX", fmt.Sprint(1 + c.dice.Int64N(MaxTTL.Milliseconds()))}
	case n < 20:
		return []string{"PEXPIRE", key(), "5000"}
	case n < 23:
		return []string{"DEL", key()}
	case n < 26:
		return []string{"EVAL", "redis.pcall('rename', KEYS[1], KEYS[2])", "2", key(), key()}
	case n == 26:
		return []string{"POLICY", "SET", "wild:", "MARK", pick("logout", "login", "")}
	case n == 27:
		return []string{"SESSION", "REVOKE", "USER", pick("1", "2"), "BLOCK", "1s"}
	case n < 30:
		return []string{"SESSION", "REVOKE", "USER", pick("1", "2", "x")}
	}
	return []string{"GET", key()}
}

func (l *logins) evaluate(c *Client) error {
	if !l.fenced.Load() {
		return nil // the cluster has stayed at a version without sessions
	}
	if _, err := c.Must("SESSION", "CHECK"); err != nil {
		return err
	}
	if _, err := c.Must("SESSION", "COUNT", "user0"); err != nil { // waits for the indexing
		return err
	}
	commands := [][]string{{"MGET", "login-saved"}}
	for _, s := range l.all {
		commands[0] = append(commands[0], s.key)
	}
	for user := range loginUsers {
		commands = append(commands, []string{"SESSION", "COUNT", fmt.Sprint("user", user)})
	}
	replies, out := c.transaction(commands...)
	for deadline := time.Now().Add(mustTime); out != Done; replies, out = c.transaction(commands...) {
		if time.Now().After(deadline) {
			return errors.New("the sessions cannot be read although everything is repaired")
		}
	}
	for _, wrong := range checkLogins(l.all, list(replies[0])[1:], replies[1:]) {
		c.Find("%s", wrong)
	}
	return nil
}

// checkLogins compares the final values of the sessions with their outcomes, and with SESSION COUNT of each user.
func checkLogins(all []*login, values []string, counts []any) (wrong []string) {
	there := map[string]int64{}
	for i, s := range all {
		if there[values[i]]++; s.ended.Load() && values[i] == s.user {
			wrong = append(wrong, s.key+" has come back after its end")
		}
	}
	for user, count := range counts {
		if name := fmt.Sprint("user", user); count != there[name] {
			wrong = append(wrong, fmt.Sprintf("%s has %d sessions, but the index counts %v", name, there[name], count))
		}
	}
	return wrong
}
