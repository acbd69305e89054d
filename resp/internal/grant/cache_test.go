package grant

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

type client struct {
	user  *fsm.User
	stale bool
}

func (c *client) User() *fsm.User  { return c.user }
func (c *client) Rights() []byte   { return nil }
func (c *client) ReadsStale() bool { return c.stale }

func requestOf(db int, line string) fsm.Request {
	args := bytes.Fields([]byte(line))
	cmd, _ := fsm.Lookup(args)
	return fsm.Request{Calls: []fsm.Call{{DB: uint8(db), Args: args}}, Read: !cmd.Writes(args)}
}

// Pipelines of several users begin, run and end in any order, fail or are cut short, while another host writes and the
// policies change. Each local touch has a read that justifies it: see server.justifies.
func TestCache(t *testing.T) {
	seed := need.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		s := &server{t: t, Rand: rand.New(rand.NewPCG(seed, 0)), machine: conversation.NewMachine()}
		s.clients = []*client{{user: fsm.DefaultUser("")}, {user: fsm.DefaultUser("")}}
		s.clients = append(s.clients, s.clients[0], s.clients[0], s.clients[0], &client{s.clients[0].user, true})
		s.machine.Run(0, []string{"POLICY", "SET", "k", "touch", "20%,local"})
		for range 60_000 {
			if s.step(); t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		if s.local < 100 {
			t.Errorf("seed %d: only %d local touches", seed, s.local)
		}
	})
}

// server is an agent or node, and the keyspace behind it.
type server struct {
	t *testing.T
	*rand.Rand
	memory  Cache
	machine *conversation.Machine
	clients []*client

	events   int // counts whatever happens, and so orders it
	inflight []*inflightBatch
	recent   []*command
	local    int
}

// inflightBatch is a pipeline that has been sent and not yet answered.
type inflightBatch struct {
	use      Use
	sent     []fsm.Request
	commands []*command // for each of sent; nil for a GRANT
	replies  []fsm.Reply
	ran      bool
}

// command is what a client has sent to the keyspace.
type command struct {
	*client
	*inflightBatch
	db               int
	words            []string
	at               time.Time
	began, ran, done int    // events; 0 until then
	value, deadline  string // of the key, as the command has left it
}

func (s *server) event() int {
	s.events++
	return s.events
}

func (s *server) step() {
	switch n := s.IntN(1000); {
	case n < 3:
		s.memory.SetPrefixes(fsm.Prefixes([]string{"", "\x01k", "\x01k", "\x01k", "\x00"}[s.IntN(5)]))
	case n < 40:
		s.machine.Run(uint8(s.IntN(2)), strings.Fields(s.line()))
	case n < 120:
		pause := s.IntN([]int{30, 30, 30, 1200}[s.IntN(4)])
		time.Sleep(time.Duration(pause) * time.Millisecond)
		s.machine.Clock += fsm.Millis(pause)
	case len(s.inflight) == 0 || n < 300:
		s.begin(s.clients[s.IntN(len(s.clients))], s.IntN(8)/7)
	default:
		s.advance(s.IntN(len(s.inflight)))
	}
}

func (s *server) line() string {
	key, value := fmt.Sprint("k", s.IntN(3)), []string{"a", "a", "a", "b"}[s.IntN(4)]
	ttl := []int{4000, 4000, 4000, 4000, 4500, 3000}[s.IntN(6)]
	lines := []string{"GET KEY", "GET KEY", "PEXPIRE KEY TTL", "SET KEY VALUE PX TTL", "PSETEX KEY TTL VALUE", "GET KEY",
		"PEXPIREAT KEY " + fmt.Sprint(int(s.machine.Clock)+ttl), "DEL KEY", "MGET KEY", "HGET KEY f", "HSET KEY f VALUE", "RENAME k0 KEY", "MOVE KEY 1",
		"PEXPIRE KEY TTL GT", "GETEX KEY PX TTL", "FLUSHDB", "SWAPDB 0 1", "EVAL return(redis.call('del','KEY')) 0"}
	if s.IntN(8) > 0 {
		lines = lines[:7]
	}
	return strings.NewReplacer("KEY", key, "VALUE", value, "TTL", fmt.Sprint(ttl)).Replace(lines[s.IntN(len(lines))])
}

func (s *server) begin(c *client, db int) {
	var group []fsm.Request
	for range 1 + s.IntN(2)*s.IntN(4) {
		group = append(group, requestOf(db, s.line()))
	}
	for range s.memory.Answer(c, group) {
		s.check(c, group[0])
		group = group[1:]
	}
	if len(group) == 0 {
		return
	}
	f := &inflightBatch{}
	f.use, f.sent = s.memory.BeginPipeline(c, group)
	f.commands = make([]*command, len(f.sent))
	for _, r := range group {
		i := slices.IndexFunc(f.sent, func(sent fsm.Request) bool { return &sent.Calls[0] == &r.Calls[0] })
		if i < 0 {
			s.check(c, r)
			continue
		}
		f.commands[i] = &command{client: c, inflightBatch: f, db: db, words: wordsOf(r), at: time.Now(), began: s.event()}
		s.recent = append(s.recent, f.commands[i])
	}
	s.inflight = append(s.inflight, f)
}

func wordsOf(r fsm.Request) (words []string) {
	for _, arg := range r.Calls[0].Args {
		words = append(words, string(arg))
	}
	return words
}

// advance runs a pipeline, or ends it if it has run.
func (s *server) advance(i int) {
	f := s.inflight[i]
	if !f.ran {
		s.run(f)
		return
	}
	if s.IntN(10) == 0 {
		f.replies = f.replies[:s.IntN(len(f.replies))]
	}
	f.use.EndPipeline(f.replies)
	for _, c := range f.commands {
		if c != nil {
			c.done = s.event()
		}
	}
	s.inflight = slices.Delete(s.inflight, i, i+1)
	if len(s.inflight) == 0 {
		s.recent = slices.DeleteFunc(s.recent, func(c *command) bool { return time.Since(c.at) > time.Second && c.done < s.events-1000 })
	}
}

func (s *server) run(f *inflightBatch) {
	f.ran = true
	for i, r := range f.sent {
		db := r.Calls[0].DB
		f.replies = append(f.replies, s.machine.Run(db, wordsOf(r)))
		if c := f.commands[i]; c != nil && len(c.words) > 1 {
			c.ran, c.value = s.event(), string(s.machine.Run(db, []string{"GET", c.words[1]}).Payload())
			c.deadline = strings.Trim(string(s.machine.Run(db, []string{"PEXPIRETIME", c.words[1]})), ":\r\n")
		}
	}
}

func (s *server) check(c *client, touch fsm.Request) {
	s.local++
	words, db := wordsOf(touch), int(touch.Calls[0].DB)
	if !slices.ContainsFunc(s.recent, func(read *command) bool { return read.user == c.user && read.db == db && s.justifies(read, words) }) {
		s.t.Errorf("%q is answered locally", words)
	}
}

func (c *command) grants(key string) bool {
	return slices.Contains([]string{"GET", "HGET", "HSET"}, c.words[0]) && c.words[1] == key && !c.stale
}

// justifies reports whether a read is recent, has found the value and the time that a touch asks for, and is the last that
// clients have done with the key, apart from reads that have found the same.
func (s *server) justifies(read *command, touch []string) bool {
	key, now := touch[1], int(s.machine.Clock)
	if !read.grants(key) || read.done == 0 || time.Since(read.at) > time.Second {
		return false
	}
	number := func(text string) int { n, _ := strconv.Atoi(text); return n }
	asked, value := now+number(touch[2]), read.value
	switch {
	case touch[0] == "PEXPIRE" && len(touch) == 3:
	case touch[0] == "PEXPIREAT":
		asked = number(touch[2])
	case touch[0] == "SET" && read.words[0] == "GET":
		asked, value = now+number(touch[4]), touch[2]
	case touch[0] == "PSETEX" && read.words[0] == "GET":
		value = touch[3]
	default:
		return false
	}
	if deadline := number(read.deadline); value != read.value || deadline < asked || deadline > asked+(asked-now+1000)/5 {
		return false
	}
	return !slices.ContainsFunc(s.recent, func(other *command) bool { return other != read && other.ends(read, key) })
}

// ends reports whether a command forbids to answer from a read.
func (c *command) ends(read *command, key string) bool {
	anyKey := slices.Contains([]string{"FLUSHDB", "SWAPDB", "EVAL"}, c.words[0])
	switch {
	case !anyKey && !slices.Contains(c.words[1:], key), c.done != 0 && c.done < read.began:
		return false
	case c.inflightBatch == read.inflightBatch && c.began < read.began:
		return false
	case c.grants(key) && c.words[0] != "HSET":
		return c.done != 0 && c.ran > read.ran && c.db == read.db && (c.value != read.value || c.deadline != read.deadline)
	}
	return true
}

// Without a local touch policy, commands pass as they are.
func TestNoPolicyCostsNothing(t *testing.T) {
	var m Cache
	c, group := &client{}, []fsm.Request{requestOf(0, "EXPIRE k 1"), requestOf(0, "GET k")}
	replies := []fsm.Reply{fsm.Int(0), fsm.Nil}
	allocations := testing.AllocsPerRun(100, func() {
		m.Answer(c, group)
		use, _ := m.BeginPipeline(c, group)
		use.EndPipeline(replies)
		m.Begin(group[0]).End()
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

// A write that was sent before the server knew of the policy ends the grant of a read that it has overlapped.
func TestWriteFromBeforeThePolicy(t *testing.T) { synctest.Test(t, testWriteFromBeforeThePolicy) }

func testWriteFromBeforeThePolicy(t *testing.T) {
	var m Cache
	machine, c := conversation.NewMachine(), &client{user: fsm.DefaultUser("")}
	for _, line := range []string{"POLICY SET k touch 20%,local", "SET k v EX 1", "EXPIRE k 100"} {
		machine.Run(0, strings.Fields(line))
	}
	write := m.Begin(requestOf(0, "DEL k"))
	m.SetPrefixes("\x01k")
	read, sent := m.BeginPipeline(c, []fsm.Request{requestOf(0, "GET k")})
	read.EndPipeline([]fsm.Reply{machine.Run(0, wordsOf(sent[0])), machine.Run(0, wordsOf(sent[1]))})
	touch := []fsm.Request{requestOf(0, "EXPIRE k 100")}
	during := len(m.Answer(c, touch))
	write.End()
	if after := len(m.Answer(c, touch)); during != 1 || after != 0 {
		t.Errorf("%d local touches during the write and %d after it, want 1 and 0", during, after)
	}
}

// Keys that share a slot lose their grants. They are the same keys in every table, so that a run of the simulation can be repeated.
func TestSharedSlotsAreRepeatable(t *testing.T) { synctest.Test(t, testSharedSlotsAreRepeatable) }

func testSharedSlotsAreRepeatable(t *testing.T) {
	const keys = 2000
	machine, c := conversation.NewMachine(), &client{user: fsm.DefaultUser("")}
	machine.Run(0, strings.Fields("POLICY SET k touch 20%,local"))
	withoutGrant := func() (lost []int) {
		var m Cache
		m.SetPrefixes("\x01k")
		for i := range keys {
			key := fmt.Sprint("k", i)
			machine.Run(0, []string{"SET", key, "v", "EX", "1"})
			machine.Run(0, []string{"EXPIRE", key, "100"})
			read, sent := m.BeginPipeline(c, []fsm.Request{requestOf(0, "GET "+key)})
			read.EndPipeline([]fsm.Reply{machine.Run(0, wordsOf(sent[0])), machine.Run(0, wordsOf(sent[1]))})
		}
		for i := range keys {
			touch := requestOf(0, fmt.Sprintf("EXPIRE k%d 100", i))
			if m.Answer(c, []fsm.Request{touch}) == nil {
				lost = append(lost, i)
			}
		}
		return lost
	}
	first, second := withoutGrant(), withoutGrant()
	if len(first) == 0 || len(first) > keys/20 {
		t.Errorf("%d of %d keys have lost their grants, want about 3 %%", len(first), keys)
	}
	if !slices.Equal(first, second) {
		t.Errorf("one table has lost the grants of %v, and another those of %v", first, second)
	}
}
