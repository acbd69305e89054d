package fsm_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

// login is one user's session on one key.
type login struct {
	place
	user string
}

// liveLogin is what the model knows of a live session, from commands that do not read the history.
type liveLogin struct {
	expires      fsm.Millis
	fieldsExpire []fsm.Millis
	limitedBy    string
}

// historyModel derives the endings that the history must have from the sessions that SESSION LIST stops listing.
type historyModel struct {
	*testing.T
	*random.Source
	m      *conversation.Machine
	keys   map[string]string // by handle
	live   map[login]liveLogin
	all    []string       // every entry so far, as entriesSince returns them
	causes map[string]int // how often the model has expected each cause
}

var modelUsers = []string{"a", "b", "c"}

const historyLifetime = 9000 // the LIFETIME of the prefix s, in milliseconds

func fieldsOf(v conversation.Value) map[string]conversation.Value {
	fields := map[string]conversation.Value{}
	for pair := range slices.Chunk(v.Items, 2) {
		fields[pair[0].Text] = pair[1]
	}
	return fields
}

func numberOf(v conversation.Value) int64 {
	n, _ := strconv.ParseInt(v.Text, 10, 64)
	return n
}

func (h *historyModel) read(db uint8, args ...string) conversation.Value {
	replies, _ := h.m.Read(0, 1, callOf(db, args...).Calls)
	v, err := conversation.Parse(replies[0])
	if err != nil {
		h.Fatal(err)
	}
	return v
}

func (h *historyModel) loginOf(user string, fields map[string]conversation.Value) login {
	return login{place{uint8(numberOf(fields["db"])), h.keys[fields["handle"].Text]}, user}
}

func (h *historyModel) listLive() map[login]liveLogin {
	live := map[login]liveLogin{}
	for _, user := range modelUsers {
		for _, item := range h.read(0, "SESSION", "LIST", user).Items {
			l := h.loginOf(user, fieldsOf(item))
			explained := fieldsOf(h.read(l.db, "SESSION", "EXPLAIN", l.key))
			known := liveLogin{expires: fsm.Millis(numberOf(explained["expires"])), limitedBy: explained["limited-by"].Text}
			for _, field := range h.read(l.db, "HKEYS", l.key).Items {
				deadline := h.read(l.db, "HPEXPIRETIME", l.key, "FIELDS", "1", field.Text).Items[0]
				known.fieldsExpire = append(known.fieldsExpire, fsm.Millis(numberOf(deadline)))
			}
			live[l] = known
		}
	}
	return live
}

// entriesSince returns the endings from a time on, among each user's latest. It does not tell a change of id from a
// logout: see TestChangeOfID.
func (h *historyModel) entriesSince(since fsm.Millis, limit int) (entries []string) {
	for _, user := range modelUsers {
		for _, item := range fieldsOf(h.read(0, "SESSION", "HISTORY", user, "LIMIT", fmt.Sprint(limit)))["ended"].Items {
			e := fieldsOf(item)
			cause := strings.Replace(e["cause"].Text, "new-id", "logout", 1)
			isEnding := cause != "dropped" && cause != "blocked" && e["command"].Text != "swapdb"
			if at := fsm.Millis(numberOf(e["at"])); at >= since && isEnding {
				entries = append(entries, entryText(at, h.loginOf(user, e), cause, e["by"].Text))
			}
		}
	}
	slices.Sort(entries)
	return entries
}

func entryText(at fsm.Millis, l login, cause, by string) string {
	return fmt.Sprintf("%d %v %s by %s", at, l, cause, strings.Trim(by, "$*"))
}

// check compares the entries of the last log entry with the sessions that it has ended. causeOf returns the cause and the
// author for a session, or "" if it should have none. isGone says whether that session has vanished.
func (h *historyModel) check(what any, causeOf func(l login, isGone bool) (cause, by string)) {
	live := h.listLive()
	var want []string
	for l := range h.live {
		_, isThere := live[l]
		if cause, by := causeOf(l, !isThere); cause != "" {
			want = append(want, entryText(h.m.Clock, l, cause, by))
			h.causes[cause]++
		}
	}
	slices.Sort(want)
	if got := h.entriesSince(h.m.Clock, len(h.live)+8); !slices.Equal(got, want) {
		h.Fatalf("%q: the history has %q, want %q", what, got, want)
	}
	h.live, h.all = live, append(h.all, want...)
}

// pass lets time pass, and checks each entry that a leader would propose meanwhile. It ends a moment before the next command.
func (h *historyModel) pass(time fsm.Millis) {
	for end := h.m.Clock + time; ; {
		next, ok := h.m.NextDeadline()
		if !ok || next > end {
			h.m.Clock, h.Now = end, int64(end)
			return
		}
		h.m.Clock, end = next, max(end, next+1)
		h.m.Reap()
		h.check("time", func(l login, isGone bool) (string, string) {
			switch was := h.live[l]; {
			case !isGone:
				return "", ""
			case was.expires == next && was.limitedBy != "$":
				return was.limitedBy, ""
			case was.expires == next || slices.Contains(was.fieldsExpire, next):
				return "ttl", ""
			}
			return "cap", ""
		})
	}
}

func (h *historyModel) hasUser(at place) bool {
	explained := fieldsOf(h.read(at.db, "SESSION", "EXPLAIN", at.key))
	return explained["state"].Text == "user"
}

// renamesPastLifetime reports whether a command renames a session to the prefix s, whose lifetime it has already exceeded.
// The model cannot follow that, because SESSION LIST never lists the result: see TestRenamePastLifetime.
func (h *historyModel) renamesPastLifetime(db uint8, name string, args []string) bool {
	if !strings.HasPrefix(name, "rename") || !strings.HasPrefix(args[2], "s") {
		return false
	}
	began := fsm.Millis(numberOf(fieldsOf(h.read(db, "SESSION", "EXPLAIN", args[1]))["began"]))
	return began > 0 && began+historyLifetime <= h.m.Clock
}

// write runs a command, and reports whether it was a write that the model can follow.
func (h *historyModel) write(db uint8, args ...string) bool {
	request := callOf(db, args...)
	cmd, err := fsm.Lookup(request.Calls[0].Args)
	// A script may end a session that it has begun, and a change of policies hides sessions without ending them.
	if err != nil || !cmd.Accepts(len(args)) || !cmd.Writes(request.Calls[0].Args) || cmd.Group == "scripting" || cmd.Container == "POLICY" {
		return false
	}
	h.pass(1 + fsm.Millis(h.IntN(30)))
	if h.renamesPastLifetime(db, cmd.FullName(), args) {
		return false
	}
	request.Author = fmt.Sprint("admin", h.IntN(3))
	h.m.Write(request)
	h.check(args, func(l login, isGone bool) (string, string) {
		switch name := cmd.FullName(); {
		case !isGone, name == "swapdb": // the entries of SWAPDB name no session: see TestSwapInHistory
			return "", ""
		case name == "config":
			return "eviction", ""
		case strings.HasPrefix(name, "flush"):
			return "flush", request.Author
		case strings.HasPrefix(name, "session|revoke"):
			return "revoke", request.Author
		case name == "move" && h.hasUser(place{uint8(numberOf(conversation.Value{Text: args[2]})), l.key}):
			return "moved", request.Author
		case h.hasUser(l.place):
			return "replaced", request.Author
		}
		return "logout", request.Author
	})
	return true
}

// command runs a random command, usually after users have logged in on its keys.
func (h *historyModel) command() {
	db, args := h.Database()%3, h.Command()
	if h.IntN(100) == 0 {
		args = []string{"SESSION", "RESTORE", fmt.Sprint("s", h.IntN(4)), "0", modelUsers[h.IntN(len(modelUsers))], "", "REPLACE"}
	}
	for _, arg := range args[1:] {
		if _, isKey := h.keys[session.HandleOf([]byte(arg)).String()]; !isKey || h.IntN(3) == 0 {
			continue
		}
		user := modelUsers[h.IntN(len(modelUsers))]
		switch arg[0] {
		case 's':
			h.write(db, "SET", arg, user, "KEEPTTL")
		case 'h':
			h.write(db, "HSET", arg, "a", user)
		default:
			h.write(db, "SESSION", "SETUSER", arg, user)
		}
	}
	h.write(db, args...)
}

// evict evicts a few keys. A large key without a TTL raises maxmemory, and with it the room for the history.
func (h *historyModel) evict() {
	h.write(0, "SETRANGE", "ballast", "20000000", "x")
	h.write(0, "CONFIG", "SET", "maxmemory", fmt.Sprint(h.m.Memory().Used-600))
	h.write(0, "CONFIG", "SET", "maxmemory", "0")
	h.write(0, "DEL", "ballast")
}

// Whatever command of the table or lapse of time makes a user's session vanish, the history gains exactly one entry for
// it, with its time, cause and ACL user. It gains no others, and a snapshot keeps them all.
func TestEveryEndingHasItsCause(t *testing.T) {
	t.Parallel()
	causes := map[string]int{}
	want := []string{"cap", "eviction", "flush", "idle", "lifetime", "logout", "moved", "replaced", "revoke", "ttl"}
	for run := 0; run < need.Count(2, 12) || len(causes) < len(want) && run < 30; run++ { // a seed can miss a rare cause
		seed := need.Seed(t) + uint64(run)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { followEndings(t, seed, causes) })
	}
	if got := slices.Sorted(maps.Keys(causes)); !slices.Equal(got, want) {
		t.Errorf("sessions have ended by %v, want each of %v", causes, want)
	}
}

// The random commands cover every row of the table but those of SESSION, so a new write there has to be added by hand.
func TestHistoryModelKnowsSessionCommands(t *testing.T) {
	known := []string{"RESTORE", "REVOKE", "REVOKEALL", "SETUSER", "UNFENCE"}
	for _, cmd := range fsm.Commands() {
		for _, sub := range cmd.Subcommands {
			if cmd.Name == "SESSION" && sub.Flags&fsm.Write != 0 && !slices.Contains(known, sub.Name) {
				t.Errorf("TestEveryEndingHasItsCause never runs %s", sub.FullName())
			}
		}
	}
}

// A session that is renamed to a prefix whose lifetime it has exceeded ends at that moment, and the history says why.
func TestRenamePastLifetime(t *testing.T) {
	h := newHistoryModel(t, 1, map[string]int{})
	h.write(0, "SET", "l0", "a")
	h.write(0, "SESSION", "SETUSER", "l0", "a")
	h.pass(historyLifetime)
	h.m.Run(0, []string{"RENAME", "l0", "s0"})
	renamed := h.m.Clock
	h.m.Reap()
	want := entryText(renamed, login{place{0, "s0"}, "a"}, "lifetime", "")
	if got := h.entriesSince(renamed, 8); !slices.Contains(got, want) {
		t.Errorf("the history has %q, want %q among them", got, want)
	}
}

func newHistoryModel(t *testing.T, seed uint64, causes map[string]int) *historyModel {
	h := &historyModel{T: t, Source: random.New(seed), m: conversation.NewMachine(), keys: map[string]string{}, causes: causes}
	h.Near, h.Sessions = true, true
	policies := map[rune]string{'s': fmt.Sprintf("USER @text LIFETIME %dms FENCE 100ms", historyLifetime), 'h': "FIELD a IDLE 8s CAP 1"}
	for _, prefix := range "shlezxpgy" {
		line := fmt.Sprintf("POLICY SET %c SHAPE [0-3]{1} %s", prefix, policies[prefix])
		if reply := h.m.Run(0, strings.Fields(line)); reply.IsError() {
			t.Fatalf("%s: %s", line, reply)
		}
		for i := range 4 {
			key := fmt.Sprintf("%c%d", prefix, i)
			h.keys[session.HandleOf([]byte(key)).String()] = key
		}
	}
	return h
}

func followEndings(t *testing.T, seed uint64, causes map[string]int) {
	h := newHistoryModel(t, seed, causes)
	h.write(0, "CONFIG", "SET", "maxmemory-policy", "volatile-random")
	for step := range 1200 {
		switch {
		case step%400 == 150:
			h.evict()
		case step%400 == 250:
			h.write(0, "FLUSHDB")
		case step%100 == 99:
			h.pass(fsm.Millis(h.IntN(12_000)))
			if err := h.m.Restore(bytes.NewReader(written(t, h.m.Snapshot()))); err != nil {
				t.Fatal(err)
			}
		default:
			h.command()
		}
	}
	slices.Sort(h.all)
	if got := h.entriesSince(0, 1<<20); !slices.Equal(got, h.all) {
		t.Errorf("at the end the history has %d entries, want %d", len(got), len(h.all))
	}
}
