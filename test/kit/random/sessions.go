package random

import (
	"strconv"

	"holdfast/fsm/session"
)

// plainPolicies is the syntax of POLICY without the kinds of sessions, which only sessionCommand makes.
var plainPolicies = map[string]string{"policy|set": "prefix <TOUCH percentage | EVICT class>", "policy|del": "prefix [TOUCH] [EVICT]"}

// SessionPolicy makes a POLICY SET under which the keys of other commands are sessions: a string names its user, and a hash
// does so in the field a.
func (s *Source) SessionPolicy() []string {
	prefix := s.pick("s", "s", "h", "h", "s1", "l", "")
	args := []string{"POLICY", "SET", prefix}
	if s.IntN(4) == 0 {
		args = append(args, "GUEST", s.pick("c", ""), "PRESET", "random")
	}
	args = append(args, "FENCE", s.pick("300ms", "2s", "2s", "2s,all", "2s,delete", "2s,observe", "off"))
	if prefix == "h" {
		args = append(args, "FIELD", "a")
	} else if prefix != "s1" {
		args = append(args, "USER", s.pick("@text", "@text", "@text", "@json.u", "@json.u", "@json", ""))
	}
	args = append(args, "MARK", s.pick("", "logout", "login"))
	for _, kind := range []string{"LIFETIME", "IDLE", "PROBATION"} {
		args = append(args, kind, s.pick("", "", "", "400ms", "3s", "9s"))
	}
	if s.IntN(3) == 0 {
		args = append(args, "ANONYMOUS", s.pick("evict", "unread", "unread", "keep", ""))
	}
	return append(args, "CAP", s.pick("", "1", "2"), "SHAPE", s.pick("", "", "", "", "[0-2]{1}"))
}

// sessionCommand makes the commands of sessions, and those that log users in and out.
func (s *Source) sessionCommand() []string {
	key := func() string { return s.pick("s", "s", "h") + strconv.Itoa(s.IntN(4)) }
	user, handle := s.pick("a", "b", "c"), session.HandleOf([]byte(key())).String()
	commands := [][]string{
		{"SET", key(), user}, {"SET", key(), user, "PX", strconv.Itoa(1 + s.IntN(20_000))}, {"SET", key(), ""},
		{"MSET", key(), user, key(), user}, {"HSET", key(), "a", user}, {"HDEL", key(), "a"}, {"DEL", key()}, {"GET", key()},
		{"HPEXPIRE", key(), "200", "FIELDS", "1", "a"}, {"RENAME", key(), key()}, {"COPY", key(), key(), "REPLACE"}, {"MOVE", key(), database(s)},
		{"SET", key(), s.pick(`{"u":"`+user+`"}`, `{"u":"`+user+`"}`, `{"cart":1}`, `{"holdfast_mark":"0000000000000002"}`)},
		{"SESSION", "EXPLAIN", key()},
		{"SESSION", "SETUSER", key(), s.pick(user, user, "")}, {"SESSION", s.pick("COUNT", "LIST", "HISTORY"), user},
	}
	switch s.IntN(30) {
	case 0, 1:
		return s.SessionPolicy()
	case 2:
		return []string{"SESSION", "REVOKE", "USER", user, s.pick("EXCEPT", "EXCEPT", "HANDLE"), handle}
	case 4:
		return [][]string{{"SESSION", "UNFENCE", "HANDLE", handle}, {"SESSION", "DROPPED"}, {"SESSION", "STATS"},
			{"SESSION", "REVOKE", "USER", user, "BLOCK", "1s"}, {"SESSION", "UNFENCE", "USER", user}}[s.IntN(5)]
	case 3:
		return []string{"SESSION", "REVOKEALL", "PREFIX", s.pick("s", "h"), "BEFORE", strconv.FormatInt(s.Now-s.Int64N(3000), 10)}
	}
	return commands[s.IntN(len(commands))]
}
