package fsm_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/random"
)

const modelFence, modelLifetime = 3000, 4000

type place struct {
	db  uint8
	key string
}

// seenKey is a key as commands without session policies show it.
type seenKey struct {
	dump       string // "" if it is missing
	user       string
	unreadable bool
	other      bool // of a type that is no session
}

type modelLogin struct {
	user  string
	began fsm.Millis
}

// sessionModel predicts a machine with session policies from one without: it copies the keys, runs the command there, and
// applies the rules of fence and lifetime to the result.
type sessionModel struct {
	*testing.T
	*random.Source
	m, copied *conversation.Machine // only copied is ever frozen, so m changes its values in place
	keys      map[place]seenKey
	logins    map[place]modelLogin
	fences    map[place]map[string]fsm.Millis
	replaced  map[place]map[string]fsm.Millis // users whose fences begin when the key's session ends
	dropped   int
}

func observe(m *conversation.Machine) map[place]seenKey {
	keys := map[place]seenKey{}
	for db := range uint8(3) {
		for _, key := range strings.Fields("s0 s1 s2 s3 h0 h1 h2 h3") {
			dump := m.Run(db, []string{"DUMP", key})
			if string(dump) == string(fsm.Nil) {
				continue
			}
			read := []string{"GET", key}
			if key[0] == 'h' {
				read = []string{"HGET", key, "a"}
			}
			v, _ := conversation.Parse(m.Run(db, read))
			if v.Kind != '$' {
				v.Text = ""
			}
			keys[place{db, key}] = seenKey{string(dump), v.Text, len(v.Text) > 256, v.Kind == '-'}
		}
	}
	return keys
}

func (s *sessionModel) write(r fsm.Request) fsm.Reply { s.copied.Write(r); return s.m.Write(r) }

func callOf(db uint8, args ...string) fsm.Request {
	call := fsm.Call{DB: db}
	for _, arg := range args {
		call.Args = append(call.Args, []byte(arg))
	}
	return fsm.Request{Calls: []fsm.Call{call}}
}

// fence follows the end of a key's session. With the sign -1, its fences may or may not exist.
func (s *sessionModel) fence(at place, sign fsm.Millis) {
	user := s.logins[at].user
	if user == "" {
		return
	}
	remember(s.replaced, at, user, s.m.Clock+modelFence)
	for user, until := range s.replaced[at] {
		if until > s.m.Clock {
			remember(s.fences, at, user, sign*(s.m.Clock+modelFence))
		} else if -until > s.m.Clock {
			remember(s.fences, at, user, -(s.m.Clock + modelFence))
		}
		if s.replaced[at][user] = -max(until, -until); sign > 0 {
			delete(s.replaced[at], user)
		}
	}
}

func remember(all map[place]map[string]fsm.Millis, at place, user string, until fsm.Millis) {
	if all[at] == nil {
		all[at] = map[string]fsm.Millis{}
	}
	all[at][user] = until
}

// stops reports whether a key's fences must drop a value that leaves it with a user, and whether they may.
func (s *sessionModel) stops(at place, k seenKey, user string) (must, may bool) {
	for left, until := range s.fences[at] {
		if left != s.logins[at].user && (left == user || k.unreadable) {
			must, may = must || until > s.m.Clock, may || -until > s.m.Clock
		}
	}
	return must, may
}

// next returns the login of a key that has a value, given the one that it had.
func (s *sessionModel) next(was modelLogin, k seenKey) modelLogin {
	if k.other {
		return modelLogin{}
	}
	if was.began == 0 {
		was.began = s.m.Clock
	}
	if !k.unreadable && k.user != was.user {
		return modelLogin{k.user, s.m.Clock}
	}
	return was
}

// follow takes over what has happened to the keys without a client's write, and so without a fence.
func (s *sessionModel) follow() {
	s.keys = observe(s.m)
	for at, login := range s.logins {
		if k, there := s.keys[at]; there {
			s.logins[at] = s.next(login, k)
		} else {
			delete(s.logins, at)
		}
	}
}

func (s *sessionModel) wait() {
	s.m.Clock += fsm.Millis(s.IntN(600))
	s.copied.Clock, s.Now = s.m.Clock, int64(s.m.Clock)
	s.write(callOf(0, "DBSIZE"))
	now := observe(s.m)
	for at, login := range s.logins {
		if _, there := now[at]; there && !now[at].other && login.began+modelLifetime <= s.m.Clock && !s.namesNobodyAnyMore(at, now[at]) {
			s.Fatalf("%v outlives its lifetime", at)
		} else if !there && login.user != "" && login.began+modelLifetime <= s.m.Clock {
			// Whether the lifetime or the key's own TTL came first decides the fence, so no write may depend on it.
			s.fence(at, -1)
		}
	}
	s.follow()
}

func (s *sessionModel) namesNobodyAnyMore(at place, k seenKey) bool {
	return s.keys[at].user != "" && k.user == ""
}

func (s *sessionModel) command() {
	args, db := s.Command(), uint8(s.IntN(5)/3*s.IntN(3))
	r := callOf(db, args...)
	cmd, err := fsm.Lookup(r.Calls[0].Args)
	if err != nil || !cmd.Accepts(len(args)) || cmd.Flags&(fsm.Blocking|fsm.NoScript) != 0 || cmd.Group == "scripting" || cmd.Container == "POLICY" ||
		cmd.Container == "OBJECT" || cmd.Name == "SETUSER" || slices.Contains(args, "BLOCK") || cmd.Container == "SESSION" && cmd.Flags&fsm.Write == 0 {
		return
	}
	switch script := "local r = redis.pcall(unpack(ARGV)) "; s.IntN(8) {
	case 0:
		r.Multi = true
	case 1:
		r = callOf(db, append([]string{"EVAL", script + "return r", "0"}, args...)...)
	case 2:
		before := s.m.Counts().Sessions
		if reply := s.write(callOf(db, append([]string{"EVAL", script + "string.rep('x', 1e9)", "0"}, args...)...)); !bytes.Contains(reply, []byte("undone")) {
			s.Fatalf("%q was not undone: %s", args, reply)
		}
		if after := s.m.Counts().Sessions; after != before || !maps.Equal(observe(s.m), s.keys) {
			s.Fatalf("undoing %q leaves a change: %+v, before %+v", args, after, before)
		}
		return
	}
	if cmd.Container == "SESSION" {
		s.revoke(r, args)
		return
	}
	var file bytes.Buffer
	plain := conversation.NewMachine()
	s.copied.Snapshot().WriteKeys(&file)
	s.plainFrom(plain, &file)
	usual := plain.Write(r)
	if got := s.write(r); string(got) != string(usual) {
		s.Fatalf("%q: got %.200q, want %.200q", args, got, usual)
	}
	s.predict(cmd.Name, db, args, observe(plain), plain)
}

// plainFrom gives a new machine the keys of a file, and the clock and the dice of the others.
func (s *sessionModel) plainFrom(plain *conversation.Machine, file *bytes.Buffer) {
	if err := plain.Restore(file); err != nil {
		s.Fatal(err)
	}
	plain.Clock, plain.Seed = s.m.Clock, s.m.Seed
	plain.Apply(1, fsm.AppendRegistration(nil, plain.Clock, "n1", 1, 0))
}

func (s *sessionModel) revoke(r fsm.Request, args []string) {
	s.write(r)
	now := observe(s.m)
	for at, login := range s.logins {
		handle, _ := conversation.Parse(s.m.Run(0, []string{"SESSION", "HANDLE", at.key}))
		ends := login.user == args[3] && (args[4] == "HANDLE") == (args[5] == handle.Text)
		if _, there := now[at]; there == ends {
			s.Fatalf("after %q: %v of %q exists: %v", args, at, login.user, there)
		} else if ends {
			s.fence(at, 1)
		}
	}
	s.follow()
}

func (s *sessionModel) predict(name string, db uint8, args []string, want map[place]seenKey, plain *conversation.Machine) {
	got, logins := observe(s.m), map[place]modelLogin{}
	if name == "SWAPDB" || strings.HasPrefix(name, "FLUSH") {
		a, errA := strconv.ParseUint(args[min(1, len(args)-1)], 10, 4)
		b, errB := strconv.ParseUint(args[len(args)-1], 10, 4)
		for at, login := range s.logins {
			if errA == nil && errB == nil && name == "SWAPDB" && (at.db == uint8(a) || at.db == uint8(b)) {
				at.db = uint8(a+b) - at.db
			}
			logins[at] = login
		}
		s.logins = logins
		s.follow()
		return
	}
	source := place{db, args[min(1, len(args)-1)]}
	moves := (strings.HasPrefix(name, "RENAME") || name == "MOVE") && string(plain.Run(db, []string{"EXISTS", source.key})) == string(fsm.Int(0))
	for at, k := range want {
		was := s.logins[at]
		if carried, ok := s.logins[source]; ok && moves && (name == "MOVE" && at.key == source.key && fmt.Sprint(at.db) == args[2] || at == place{db, args[2]}) {
			was = carried
		}
		logins[at] = s.next(was, k)
		must, may := s.stops(at, k, logins[at].user)
		if k != s.keys[at] && (must || may && got[at] == s.keys[at] && (!moves || got[source] == s.keys[source])) {
			if s.dropped++; moves {
				want, logins = s.keys, s.logins
				break
			}
			if want[at], logins[at] = s.keys[at], s.logins[at]; want[at].dump == "" {
				delete(want, at)
				delete(logins, at)
			}
		}
	}
	for _, at := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(want))) {
		if got[at] != want[at] {
			s.Fatalf("after %q in database %d, %v has %.40q, want %.40q; it was %+v with the fences %v at %d",
				args, db, at, got[at].dump, want[at].dump, s.logins[at], s.fences[at], s.m.Clock)
		}
	}
	for at, login := range s.logins {
		if user := logins[at].user; user == "" {
			s.fence(at, 1)
		} else if user != login.user && login.user != "" {
			remember(s.replaced, at, login.user, s.m.Clock+modelFence)
		}
	}
	for at, login := range logins {
		if login.user != s.logins[at].user {
			delete(s.fences[at], login.user)
			delete(s.replaced[at], login.user)
		}
	}
	s.keys, s.logins = got, logins
}

func (s *sessionModel) checkIndex() {
	counts := map[string]int64{"a": 0, "b": 0, "c": 0}
	for _, login := range s.logins {
		counts[login.user]++
	}
	for _, user := range slices.Sorted(maps.Keys(counts)) {
		if got := s.m.Run(0, []string{"SESSION", "COUNT", user}); user != "" && string(got) != string(fsm.Int(counts[user])) {
			s.Fatalf("%q has %d sessions, the index says %q", user, counts[user], got)
		}
	}
	if got := s.m.Run(0, []string{"SESSION", "CHECK"}); got.IsError() {
		s.Fatalf("%s", got)
	}
}

// Every command has its usual reply and effect under session policies, except that no key names a user again whose session
// there has ended, and that no session outlives its lifetime. The index follows.
func TestSessionModel(t *testing.T) {
	t.Parallel()
	seed := cmp.Or(*agreementSeed, 1)
	s := &sessionModel{T: t, Source: random.New(seed), m: conversation.NewMachine(), copied: conversation.NewMachine(),
		logins: map[place]modelLogin{}, fences: map[place]map[string]fsm.Millis{}, replaced: map[place]map[string]fsm.Millis{}}
	s.Near, s.Sessions, s.Now = true, true, int64(s.m.Clock)
	limits := fmt.Sprintf("FENCE %dms LIFETIME %dms", modelFence, modelLifetime)
	for _, line := range []string{"POLICY SET s USER @text SHAPE [0-3]{1} " + limits, "POLICY SET h FIELD a SHAPE [0-3]{1} " + limits, "CONFIG SET maxmemory-policy allkeys-random"} {
		s.write(callOf(0, strings.Fields(line)...))
	}
	const steps = 2000
	for i := range steps {
		switch {
		case i == steps/2:
			if err := s.m.Restore(bytes.NewReader(written(t, s.m.Snapshot()))); err != nil {
				t.Fatal(err)
			}
		case i%500 == 499:
			s.write(callOf(0, "CONFIG", "SET", "maxmemory", fmt.Sprint(1+s.m.Memory().Used*3/4)))
			s.write(callOf(0, "CONFIG", "SET", "maxmemory", "0"))
			s.follow()
		case i%20 == 0:
			s.wait()
		default:
			s.command()
		}
		s.checkIndex()
	}
	if !bytes.Equal(written(t, s.m.Snapshot()), written(t, s.copied.Snapshot())) {
		t.Error("the machines differ")
	}
	if counted := s.m.Counts().Sessions.Dropped; s.dropped < 5 || counted != uint64(s.dropped) {
		t.Errorf("%d writes were dropped, and %d counted", s.dropped, counted)
	}
}
