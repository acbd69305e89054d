package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// happening is the end of the only session of a user, as the test has caused it.
type happening struct {
	user, prefix, cause, by string
	from, to                fsm.Millis // when it has happened
}

// witness ends sessions, one at a time and in masses, and compares what the history claims with what it has done.
type witness struct {
	*historyModel
	dice      *rand.Rand
	hasPolicy map[string]bool
	users     int
	singles   []happening
	masses    []happening
}

var witnessPrefixes = []string{"a:", "b:", "c:"}

// readers are ACL users with the prefixes that they see in full.
var readers = map[string]struct {
	rules string
	sees  []string
}{
	"all":     {"~*", witnessPrefixes},
	"tenant":  {"~a:*", []string{"a:"}},
	"narrow":  {"~a:* ~b:u1*", []string{"a:"}},
	"carts":   {"~cart:*", nil},
	"writer":  {"%W~*", nil},
	"visitor": {"~* db=1", nil},
}

func (w *witness) send(by string, args ...string) string {
	request := callOf(0, args...)
	request.Author = by
	return string(w.m.Write(request))
}

func (w *witness) mustSend(by string, args ...string) {
	w.Helper()
	reply := w.send(by, args...)
	if reply[0] == '-' {
		w.Fatalf("%.200q: %s", args, reply)
	}
}

func (w *witness) wait(time fsm.Millis) {
	end := w.m.Clock + time
	for next, ok := w.m.NextDeadline(); ok && next <= end; next, ok = w.m.NextDeadline() {
		w.m.Clock = max(w.m.Clock, next)
		w.m.Reap()
	}
	w.m.Clock = end
}

// logIn logs in new users, and returns their ids and keys.
func (w *witness) logIn(prefix string, count int) (users, keys []string) {
	for range count {
		w.users++
		users = append(users, fmt.Sprint("u", w.users))
		keys = append(keys, fmt.Sprint(prefix, "u", w.users))
	}
	w.mustSend("app", slices.Concat([]string{"EVAL", "for i, key in ipairs(KEYS) do redis.call('set', key, ARGV[i]) end", fmt.Sprint(count)}, keys, users)...)
	return users, keys
}

// wayToEnd ends the given sessions, which are all that exist.
type wayToEnd struct {
	cause       string
	needsPolicy bool
	end         func(w *witness, by, prefix string, users, keys []string)
}

func byScript(call string) func(w *witness, by, prefix string, users, keys []string) {
	return func(w *witness, by, _ string, users, keys []string) {
		w.mustSend(by, slices.Concat([]string{"EVAL", "for i in ipairs(KEYS) do " + call + " end", fmt.Sprint(len(keys))}, keys, users)...)
	}
}

var waysToEnd = []wayToEnd{
	{"logout", false, byScript("redis.call('getdel', KEYS[i])")},
	{"logout", false, byScript("redis.call('expire', KEYS[i], 0)")},
	{"replaced", false, byScript("redis.call('set', KEYS[i], 'other') redis.call('del', KEYS[i])")},
	{"ttl", false, byScript("redis.call('pexpire', KEYS[i], 1 + i % 900)")},
	{"revoke", true, byScript("redis.call('session', 'revoke', 'user', ARGV[i])")},
	{"flush", false, func(w *witness, by, _ string, _, _ []string) { w.mustSend(by, "FLUSHALL") }},
	{"revoke", true, func(w *witness, by, _ string, _, _ []string) { w.send(by, "SESSION", "REVOKEALL", "JOB", "0") }},
	{"logout", false, func(w *witness, by, _ string, _, keys []string) {
		for some := range slices.Chunk(keys, 10) {
			w.mustSend(by, append([]string{"UNLINK"}, some...)...)
			w.wait(20)
		}
	}},
	{"lifetime", true, func(w *witness, by, prefix string, _, _ []string) {
		w.mustSend(by, "POLICY", "SET", prefix, "LIFETIME", "1s")
		w.wait(2000)
		w.mustSend(by, "POLICY", "DEL", prefix, "LIFETIME")
	}},
}

// endSessions logs users in, perhaps pretends to end their sessions in a script that is rolled back, and then ends them.
func (w *witness) endSessions(count int, way wayToEnd) (happened []happening) {
	prefix := witnessPrefixes[w.dice.IntN(len(witnessPrefixes))]
	if way.needsPolicy && !w.hasPolicy[prefix] {
		return nil
	}
	users, keys := w.logIn(prefix, count)
	if w.dice.IntN(10) == 0 {
		w.rollBack(keys)
	}
	by, from := fmt.Sprint("admin", w.dice.IntN(2)), w.m.Clock
	way.end(w, by, prefix, users, keys)
	w.wait(2100)
	if way.cause == "ttl" || way.cause == "lifetime" {
		by = ""
	}
	for _, user := range users {
		happened = append(happened, happening{user, prefix, way.cause, by, from, w.m.Clock})
	}
	return happened
}

func (w *witness) rollBack(keys []string) {
	w.mustSend("admin", "CONFIG", "SET", "script-max-instructions", "300000")
	script := "for _, key in ipairs(KEYS) do redis.call('del', key) end redis.call('flushall') while true do end"
	reply := w.send("undone", append([]string{"EVAL", script, fmt.Sprint(len(keys))}, keys...)...)
	if !strings.Contains(reply, "undone") {
		w.Fatalf("the script was not rolled back: %s", reply)
	}
	w.mustSend("admin", "CONFIG", "SET", "script-max-instructions", "100000000")
}

// changePolicy sets or deletes a prefix's policy. It also replaces one for a moment by a policy that finds no user.
func (w *witness) changePolicy() {
	prefix := witnessPrefixes[w.dice.IntN(len(witnessPrefixes))]
	switch {
	case !w.hasPolicy[prefix]:
		w.mustSend("admin", "POLICY", "SET", prefix, "USER", "@text")
		w.hasPolicy[prefix] = true
	case w.dice.IntN(2) == 0:
		w.mustSend("admin", "POLICY", "DEL", prefix)
		w.hasPolicy[prefix] = false
	default:
		w.mustSend("admin", "POLICY", "SET", prefix, "USER", "@json.u")
		w.wait(10)
		users, keys := w.logIn(prefix, 1)
		w.mustSend("app", "DEL", keys[0])
		w.singles = append(w.singles, happening{users[0], prefix, "logout", "app", w.m.Clock, w.m.Clock})
		w.wait(10)
		w.mustSend("admin", "POLICY", "SET", prefix, "USER", "@text")
	}
	w.wait(100)
}

// checkClaims asks why a user's session has ended. The answer must have nothing that has not happened, and must have the cause
// unless it says why it may not.
func (w *witness) checkClaims(h happening, reader string, namesPrefix bool) (isListed bool) {
	args := []string{"SESSION", "HISTORY", h.user, "AS", reader}
	if namesPrefix {
		args = append(args, "PREFIX", h.prefix)
	}
	reply := w.read(0, args...)
	maySee := slices.Contains(readers[reader].sees, h.prefix)
	if reply.Items == nil {
		if maySee && w.hasPolicy[h.prefix] {
			w.Fatalf("%q: %s", args, reply.Text)
		}
		return false
	}
	answer, hasCause := fieldsOf(reply), false
	for _, item := range answer["ended"].Items {
		e := fieldsOf(item)
		at := fsm.Millis(numberOf(e["at"]))
		until := max(at, fsm.Millis(numberOf(e["until"])))
		by, hasHandle := strings.Trim(e["by"].Text, "$"), len(e["handle"].Text) == 16
		fits := e["cause"].Text == h.cause && by == h.by && e["prefix"].Text == h.prefix && at <= h.to && until >= h.from
		if hasHandle && (!fits || isListed || !maySee) || by == "undone" {
			w.Fatalf("%q: the history has %v, but what happened is %+v", args, e, h)
		}
		hasCause, isListed = hasCause || fits, isListed || hasHandle
	}
	_, isRestricted := answer["restricted"]
	since := fsm.Millis(numberOf(answer["since"]))
	switch {
	case !w.hasPolicy[h.prefix]:
	case !maySee && !isRestricted:
		w.Fatalf("%q: the answer does not say that it is restricted", args)
	case maySee && h.from > since && !hasCause:
		w.Fatalf("%q: the history claims to be complete since %d, but lacks %+v: %v", args, since, h, answer["ended"])
	}
	return isListed
}

func (w *witness) checkSome(all []happening) {
	names := []string{"all", "all", "tenant", "narrow", "carts", "writer", "visitor"}
	for i := 0; i < 30 && len(all) > 0; i++ {
		w.checkClaims(all[w.dice.IntN(len(all))], names[w.dice.IntN(len(names))], w.dice.IntN(2) == 0)
	}
}

func (w *witness) listedSingles() int {
	listed := 0
	for _, h := range w.singles {
		if w.checkClaims(h, "all", false) {
			listed++
		}
	}
	return listed
}

// endMass ends many sessions at once, which must not cost the history any single ending.
func (w *witness) endMass(way wayToEnd) {
	w.wait(120_000)
	before := w.listedSingles()
	happened := w.endSessions([]int{200, 2000, 5500}[w.dice.IntN(3)], way)
	w.checkSome(happened)
	w.wait(120_000)
	w.mustSend("app", "DEL", "nothing")
	w.masses = append(w.masses, happened...)
	after := w.listedSingles()
	if after < before {
		w.Fatalf("%d endings by %s have displaced %d of %d others", len(happened), way.cause, before-after, before)
	}
}

// Whatever ends at once, whenever policies begin, and whoever asks, the history shows only what has happened, lacks nothing after
// its time "since" unless it says that it is restricted, and loses no single ending to a mass ending.
func TestHistoryClaimsOnlyWhatIsSo(t *testing.T) {
	t.Parallel()
	for run := range uint64(need.Count(1, 20)) {
		seed := need.Seed(t) + run
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { witnessEndings(t, seed) })
	}
}

func witnessEndings(t *testing.T, seed uint64) {
	w := &witness{historyModel: &historyModel{T: t, m: conversation.NewMachine()}, dice: rand.New(rand.NewPCG(seed, 0)), hasPolicy: map[string]bool{}}
	w.m.Clock = 1_700_000_000_000
	w.mustSend("admin", "CONFIG", "SET", "maxmemory", "6000000")
	for name, reader := range readers {
		w.mustSend("admin", append([]string{"ACL", "SETUSER", name, "on", "+@all"}, strings.Fields(reader.rules)...)...)
	}
	w.changePolicy()
	for _, n := range append(w.dice.Perm(len(waysToEnd)), w.dice.Perm(len(waysToEnd))...) {
		for range 8 {
			w.singles = append(w.singles, w.endSessions(1, waysToEnd[w.dice.IntN(len(waysToEnd))])...)
			w.wait(30_000)
		}
		w.changePolicy()
		w.checkSome(w.singles)
		w.endMass(waysToEnd[n])
		if err := w.m.Restore(bytes.NewReader(written(t, w.m.Snapshot()))); err != nil {
			t.Fatal(err)
		}
		w.checkSome(w.masses)
	}
}
