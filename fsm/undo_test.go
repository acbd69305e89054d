package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

// returning lists what an undo brings back, as DB:KEY=VALUE, with the type in place of another value than a string.
func returning(u *fsm.Undo) string {
	var all []string
	for key := range u.All() {
		text, isString := key.Text()
		if !isString {
			text = []byte(key.Type)
		}
		if !u.Superseded(int(key.DB), key.Key) {
			all = append(all, fmt.Sprintf("%d:%s=%s", key.DB, key.Key, text))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// Commands that are joined by & share a transaction, and so an entry.
func TestWhatAnUndoBringsBack(t *testing.T) {
	const policy = "POLICY SET s USER @text FENCE 1m;"
	for _, test := range []struct{ name, before, after, want string }{
		{"a pop that found nothing takes nothing", "RPUSH q job;SADD set job", "FLUSHALL;RPOP q;SPOP set", "0:q=list 0:s1=ann 0:s2=bob 0:set=set"},
		{"a logout needs no policy", "HSET h user ann", "FLUSHALL;EXPIRE s1 0;HDEL h user", "0:s2=bob"},
		{"a changed id is the new one", "", "FLUSHALL;RENAME s1 s3", "0:s2=bob 0:s3=ann"},
		{"the flush's entry counts", "", "DEL s1&SET s2 cy&SET s3 new&SET s4 new&FLUSHALL&DEL s4", "0:s2=cy 0:s3=new"},
		{"earlier logouts count", policy, "DEL s1;SESSION REVOKE USER bob;SET other 1;FLUSHALL", ""},
		{"so does an overwritten user", policy, `SET s1 "";SET s2 cy;FLUSHALL`, ""},
		{"earlier writes do not", "", "SET other 1;SET s1 broken;SET s3 new;FLUSHALL", "0:s1=ann 0:s2=bob"},
		{"a queue that was drained before", "RPUSH q job", "RPOP q;FLUSHALL", "0:s1=ann 0:s2=bob"},
		{"without a flush", "RPUSH q job", "RPOP q;DEL s1;SET s2 broken", "0:s2=bob"},
		{"an eviction is no logout", policy + "CONFIG SET maxmemory-policy allkeys-random", "CONFIG SET maxmemory 1;SET k v;SESSION REVOKE USER ann", "0:s2=bob"},
		{"a policy from after the flush", "", "FLUSHALL;" + policy + "SESSION REVOKE USER ann;POLICY DEL s", "0:s2=bob"},
		{"a policy from before the flush", "", policy + "FLUSHALL;SESSION REVOKE USER ann", "0:s2=bob"},
		{"a late write stays dropped", policy + `SET s1 ""`, "FLUSHALL;SET s1 ann", "0:s1= 0:s2=bob"},
		{"an unreadable session", "POLICY SET s USER @json.u", "FLUSHALL;SESSION REVOKEALL", ""},
		{"a second flush", "", "FLUSHALL;DEL s1;SET s3 cy;FLUSHALL", "0:s2=bob"},
		{"a flush that was undone at a limit", "CONFIG SET maxmemory 8000000", "FLUSHALL&SETRANGE k 20000000 x;SET s2 cy;FLUSHALL", "0:s1=ann 0:s2=bob"},
	} {
		m := newSessionMachine(t, "MSET s1 ann s2 bob")
		run := func(script string) {
			for line := range strings.FieldsFuncSeq(script, func(r rune) bool { return r == ';' }) {
				request := fsm.Request{Multi: true}
				for command := range strings.SplitSeq(line, "&") {
					request.Calls = append(request.Calls, callOf(0, strings.Fields(command)...).Calls...)
				}
				if len(request.Calls) > 1 {
					m.Write(request)
				} else {
					m.do(line)
				}
			}
		}
		run(test.before)
		u := m.BeginUndo(fsm.Removal{})
		run(test.after)
		if got := returning(u); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// An empty database ends a REVOKEALL in one step, which has to stand for all that the sessions would have needed.
func TestUndoSeesAllOfARevokeInSteps(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s USER @text", "SET kept 1")
	m.Run(0, []string{"EVAL", "for i = 1, 5000 do redis.call('set', 's' .. i, i) end", "0"})
	m.do("CONFIG SET write-max-instructions 100000")
	u := m.BeginUndo(fsm.Removal{})
	m.do("FLUSHALL")
	m.do("SESSION REVOKEALL STEP 0000000000000000")
	if got := returning(u); got != "0:kept=1" {
		t.Errorf("got %.100q", got)
	}
}

func TestUndoKeepsToTheRightsOfARevoke(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s USER @text", "MSET s:own ann s:other ann")
	m.Write(callOf(0, "ACL", "SETUSER", "shop", "on", "nopass", "~s:own*", "+@all"))
	u := m.BeginUndo(fsm.Removal{})
	m.do("FLUSHALL")
	revoke := callOf(0, "SESSION", "REVOKE", "USER", "ann")
	revoke.User = "shop"
	m.Write(revoke)
	if got := returning(u); got != "0:s:other=ann" {
		t.Errorf("got %q", got)
	}
}

func TestUndoTakesARevokedSessionFromSpringsIndex(t *testing.T) {
	const index = "n:index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:ann"
	m := newSessionMachine(t, "POLICY SET n:sessions: FIELD user ENDED timeout SHAPE [12]{1}", "HSET n:sessions:1 user ann", "SET n:sessions:expires:1 x")
	m.Run(0, []string{"SADD", index, "\xac\xed\x00\x05t\x00\x011"})
	u := m.BeginUndo(fsm.Removal{})
	m.do("FLUSHALL")
	m.do("SESSION REVOKE USER ann")
	if got := returning(u); got != "" {
		t.Errorf("got %q", got)
	}
}

// Under random commands, an Undo leaves its machine as it would be without one. Its keys go into a machine with another history,
// where a dry run foretells each reply and the index stays right, also if a record is damaged.
func TestUndoAtRandom(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+uint64(need.Count(40, 2000)); seed++ {
		source := random.New(seed)
		source.Sessions = true
		watched, plain, target := newSessionMachine(t), newSessionMachine(t), newSessionMachine(t)
		live := func(commands int, machines ...*sessionMachine) {
			for range commands {
				source.Now = int64(machines[0].Clock)
				args, db, pause := source.Command(), uint8(source.IntN(2)), fsm.Millis(source.IntN(100))
				for _, m := range machines {
					m.Write(callOf(db, args...))
					m.pass(pause)
				}
			}
		}
		for _, m := range []*sessionMachine{watched, plain, target} {
			m.Run(0, random.New(seed).SessionPolicy())
		}
		live(200, watched, plain, target)
		u := watched.BeginUndo(fsm.Removal{})
		live(source.IntN(3), watched, plain)
		watched.do("FLUSHALL")
		plain.do("FLUSHALL")
		live(60, watched, plain)
		live(60, target)
		for key := range u.All() {
			if key.Library == nil {
				restoreAtRandom(t, seed, source, target, key)
			}
		}
		if !bytes.Equal(written(t, watched.Snapshot()), written(t, plain.Snapshot())) || watched.Memory().Used != plain.Memory().Used {
			t.Fatalf("seed %d: the undo has changed its machine", seed)
		}
		if got := target.do("SESSION CHECK"); got[0] != ':' {
			t.Fatalf("seed %d: %s", seed, got)
		}
	}
}

func restoreAtRandom(t *testing.T, seed uint64, source *random.Source, m *sessionMachine, key fsm.DumpedKey) {
	damaged := key.Record != nil && source.IntN(3) == 0
	if damaged {
		key.Record[source.IntN(len(key.Record))] = byte(source.IntN(4))
	}
	args := []string{"SESSION", "RESTORE", string(key.Key), strconv.FormatInt(int64(key.Deadline), 10), string(key.Dump()), string(key.Record), "DUMP"}
	if source.IntN(2) == 0 {
		args = append(args, "REPLACE")
	}
	m.Reap()
	index := m.Index()
	foretold := m.Run(uint8(key.DB), append(args, "DRYRUN"))
	if m.Index() != index {
		t.Fatalf("seed %d: a dry run goes through the log", seed)
	}
	if got := m.Run(uint8(key.DB), args); !bytes.Equal(got, foretold) || got.IsError() && !damaged {
		t.Fatalf("seed %d: %q gets %q, and its dry run %q", seed, args, got, foretold)
	}
}
