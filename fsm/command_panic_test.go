package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

// plant replaces the handlers of all commands until the test ends. wrap gets the original one.
func plant(t *testing.T, wrap func(fsm.Handler) fsm.Handler) {
	t.Helper()
	replace := func(words ...string) {
		var args [][]byte
		for _, word := range words {
			args = append(args, []byte(word))
		}
		row, err := fsm.Lookup(args)
		if err != nil {
			t.Fatal(err)
		}
		original := row.Run
		row.Run = wrap(original)
		t.Cleanup(func() { row.Run = original })
	}
	for _, cmd := range fsm.Commands() {
		if cmd.Subcommands == nil {
			replace(cmd.Name)
		}
		for _, sub := range cmd.Subcommands {
			replace(cmd.Name, sub.Name)
		}
	}
}

// planted makes commands panic by chance: equal seeds choose equal commands.
type planted struct {
	early bool   // panic before the command changes anything, otherwise afterwards
	seed  uint64 // of the entry
	top   uint64 // commands of the entry so far
	inner uint64 // commands that the present one, a script, has called

	running, doomed bool
	dice            *rand.Rand
	more            func() []string // makes commands that are run before a late panic
}

func (p *planted) chance(one, number uint64) bool {
	return rand.New(rand.NewPCG(p.seed, p.top<<32|number)).Uint64N(one) == 0
}

func (p *planted) wrap(original fsm.Handler) fsm.Handler {
	return func(tx *fsm.Tx, args [][]byte) (fsm.Reply, error) {
		panics := false
		if p.running {
			p.inner++
			panics = !p.doomed && p.chance(10, p.inner)
		} else {
			p.top++
			p.inner, p.running, p.doomed = 0, true, p.chance(3, 0)
			defer func() { p.running = false }()
			panics = p.doomed
		}
		if panics && p.early {
			panic("planted")
		}
		reply, err := original(tx, args)
		if panics {
			for range p.dice.IntN(4) {
				p.runMore(tx)
			}
			panic("planted")
		}
		return reply, err
	}
}

// runMore runs a random command in the transaction of another one.
func (p *planted) runMore(tx *fsm.Tx) {
	var args [][]byte
	for _, word := range p.more() {
		args = append(args, []byte(word))
	}
	if cmd, err := fsm.Lookup(args); err == nil && cmd.Accepts(len(args)) && cmd.Flags&fsm.NoScript == 0 {
		cmd.Run(tx, args)
	}
}

// A command that panics after it has changed something leaves the same behind as one that panics
// before: nothing. On one machine commands panic late, after further ones have changed things in the
// same transaction. On the other they panic early. Replies, events and snapshots are equal all the
// time. Alone, in transactions and in scripts are covered, and every command.
func TestPanicIsUndone(t *testing.T) {
	seed := panicSeed(t)
	source := random.New(seed)
	p := &planted{dice: source.Rand, more: source.Command}
	plant(t, p.wrap)
	commands := map[string]bool{}
	for end := seed + uint64(need.Count(3, 10)); seed < end && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := newLog(seed)
			p.compare(t, seed, 1000, l.next, commands)
		})
	}
	if len(commands) < 100 {
		t.Errorf("only these commands have panicked: %v", commands)
	}
}

func panicSeed(t *testing.T) uint64 {
	seed := *agreementSeed
	if seed == 0 {
		seed = need.Seed(t)
	}
	t.Logf("-agreement-seed %d", seed)
	return seed
}

// compare applies entries to two machines, where commands panic early and late.
func (p *planted) compare(t *testing.T, seed, entries uint64, next func(index uint64) []byte, commands map[string]bool) {
	early, late := fsm.New(), fsm.New()
	late.OnPanic = func(p fsm.Panic) {
		if p.Value != "planted" {
			t.Errorf("%s panics: %v\n%s", p.Command, p.Value, p.Stack)
		}
		commands[p.Command] = true
	}
	for i := uint64(1); i <= entries && !t.Failed(); i++ {
		entry := next(i)
		apply := func(m *fsm.Machine, isEarly bool) string {
			p.early, p.seed, p.top = isEarly, seed+i, 0
			results := m.Apply(i, entry)
			for i := range results {
				results[i].Load = 0 // a command that panics late has done more work
			}
			return fmt.Sprint(results, m.Events())
		}
		want := apply(early, true)
		if got := apply(late, false); got != want {
			t.Fatalf("entry %d: got %.1000q, want %.1000q", i, got, want)
		}
		// Not more often: values that a snapshot holds are copied, and not changed in place.
		if i%20 == 0 && !bytes.Equal(written(t, early.Snapshot()), written(t, late.Snapshot())) {
			t.Fatalf("after entry %d the snapshots differ", i)
		}
		if a, b := early.Memory().Used, late.Memory().Used; a != b {
			t.Fatalf("after entry %d the keys take %d and %d bytes", i, a, b)
		}
		if i%100 == 0 {
			restored := fsm.New()
			if err := restored.Restore(bytes.NewReader(written(t, late.Snapshot()))); err != nil {
				t.Fatal(err)
			}
			if a, b := restored.Memory().Used, late.Memory().Used; a != b {
				t.Fatalf("after entry %d and a restart the keys take %d bytes, before %d", i, a, b)
			}
		}
		x, _ := early.NextDeadline()
		if y, _ := late.NextDeadline(); x != y {
			t.Fatalf("after entry %d the next deadlines are %d and %d", i, x, y)
		}
	}
	if early.Counts().Panics == 0 || early.Counts().Panics != late.Counts().Panics {
		t.Errorf("%d and %d panics", early.Counts().Panics, late.Counts().Panics)
	}
}

// The same with large values, which record their changes in other ways than small ones.
func TestPanicIsUndoneInLargeValues(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	seed := panicSeed(t)
	for end := seed + uint64(need.Count(3, 10)); seed < end && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, 1))
			p := &planted{dice: dice, more: func() []string { return largeCommand(dice) }}
			plant(t, p.wrap)
			sequence := rand.New(rand.NewPCG(seed, 2))
			p.compare(t, seed, 300, func(index uint64) []byte {
				if index == 1 {
					return fsm.AppendRegistration(nil, 1000, "n1", 1, 0)
				}
				call := fsm.Call{}
				for _, word := range largeCommand(sequence) {
					call.Args = append(call.Args, []byte(word))
				}
				request := fsm.AppendRequest(nil, index, fsm.Request{Calls: []fsm.Call{call}})
				return fsm.Stamp(fsm.AppendEntry(nil, fsm.Millis(1000+10*index), seed, []fsm.Section{{Incarnation: 1, LowWater: index - 1, Count: 1, Requests: request}}), fsm.LatestVersion)
			}, map[string]bool{})
		})
	}
}

// largeCommand makes a command for one of a few large values. Some change hundreds of elements.
func largeCommand(dice *rand.Rand) []string {
	few := []string{}
	n := 1 + dice.IntN(5)
	if dice.IntN(3) == 0 {
		n = 300
	}
	pairs := []string{}
	for range n {
		element := fmt.Sprint("element", dice.IntN(3000))
		few, pairs = append(few, element), append(pairs, fmt.Sprint(dice.IntN(1000)), element)
	}
	key := func(kind string) string { return fmt.Sprint(kind, dice.IntN(2)) }
	number := func(most int) string { return fmt.Sprint(dice.IntN(most)) }
	commands := [][]string{
		append([]string{"HSET", key("h")}, pairs...), append([]string{"HDEL", key("h")}, pairs...),
		append([]string{"HPEXPIRE", key("h"), number(500), "FIELDS", fmt.Sprint(len(pairs))}, pairs...), {"HINCRBY", key("h"), "n", "1"},
		append([]string{"ZADD", key("z")}, pairs...), append([]string{"ZREM", key("z")}, few...), {"ZREMRANGEBYRANK", key("z"), number(500), number(500)},
		{"ZPOPMIN", key("z"), number(300)}, {"ZUNIONSTORE", key("z"), "2", "z0", "s0"}, {"ZINCRBY", key("z"), "5", few[0]},
		append([]string{"SADD", key("s")}, few...), append([]string{"SREM", key("s")}, few...), {"SPOP", key("s"), number(300)}, {"SMOVE", "s0", "s1", few[0]},
		append([]string{"RPUSH", key("l")}, few...), append([]string{"LPUSH", key("l")}, few...), {"LPOP", key("l"), number(300)}, {"RPOP", key("l")},
		{"LTRIM", key("l"), number(100), number(3000)}, {"LREM", key("l"), "0", few[0]}, {"LSET", key("l"), number(300), "new"}, {"LINSERT", key("l"), "BEFORE", few[0], "new"},
		{"LMOVE", "l0", "l1", "LEFT", "RIGHT"}, {"SORT", "l0", "ALPHA", "STORE", "l1"},
		{"SETRANGE", key("b"), number(20000), few[0]}, {"SETBIT", key("b"), number(200000), "1"}, {"APPEND", key("b"), few[0]}, {"SET", key("b"), few[0], "KEEPTTL"},
		{"BITFIELD", key("b"), "SET", "u8", number(100000), "7", "INCRBY", "i32", number(100000), "9"},
		{"COPY", "h0", "h1", "REPLACE"}, {"COPY", "z0", "z1", "REPLACE"}, {"COPY", "l0", "l1", "REPLACE"}, {"COPY", "b0", "b1", "REPLACE"}, {"RENAME", "s0", "s1"},
		{"EVAL", "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'name', i) end", "1", key("x"), number(400)}, {"XADD", key("x"), "MAXLEN", "~", number(800), "*", "name", "v"},
		{"XADD", key("x"), "*", "other", "1"}, {"XADD", key("x"), "*", few[0], few[0]}, {"XTRIM", key("x"), "MAXLEN", number(900)},
		{"XGROUP", "CREATE", key("x"), "g", "0", "MKSTREAM"}, {"XREADGROUP", "GROUP", "g", few[0], "COUNT", number(200), "STREAMS", "x0", "x1", ">", "0"},
		{"XAUTOCLAIM", key("x"), "g", few[0], "0", "0", "COUNT", number(300)}, {"XGROUP", "DELCONSUMER", key("x"), "g", few[0]}, {"COPY", "x0", "x1", "REPLACE"},
		{"PEXPIRE", key([]string{"h", "z", "s", "l", "b"}[dice.IntN(5)]), number(3000)}, {"DEL", key("h"), key("z")},
	}
	return commands[dice.IntN(len(commands))]
}
