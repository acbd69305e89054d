package fsm_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

var touchSeed = flag.Uint64("touch-seed", 0, "the seed of TestTouches; 0 chooses one")

// runTouch runs a command as a cluster does: in a read if that is enough, or else through the log.
func runTouch(m *conversation.Machine, args []string) (reply fsm.Reply, answered bool) {
	call := fsm.Call{}
	for _, arg := range args {
		call.Args = append(call.Args, []byte(arg))
	}
	if m.AnswersTouches(func() fsm.Millis { return m.Clock }, []fsm.Request{{Calls: []fsm.Call{call}}}, 100) {
		replies, due := m.Read(m.Clock, 1, []fsm.Call{call})
		if due != 0 {
			m.Reap()
			replies, _ = m.Read(m.Clock, 1, []fsm.Call{call})
		}
		if len(replies) > 0 {
			return replies[0], true
		}
	}
	return m.Run(0, args), false
}

// With the policy touch, commands get the same replies as without it, and leave the same values. No key
// expires earlier than without it, or later than the policy allows. This holds for any mix of commands
// and times, while the policy changes.
func TestTouches(t *testing.T) {
	seed := *touchSeed
	if seed == 0 {
		seed = need.Seed(t)
	}
	t.Logf("-touch-seed %d", seed)
	answered, commands := 0, 0
	for end := seed + uint64(need.Count(6, 30)); seed < end && !t.Failed(); seed++ {
		s := newTouched(seed)
		for range 2000 {
			if s.step(t); t.Failed() {
				t.Fatalf("-touch-seed %d", seed)
			}
		}
		answered, commands = answered+s.answered, commands+s.commands
	}
	if answered < commands/10 {
		t.Errorf("only %d of %d commands were answered without the log", answered, commands)
	}
}

// A policy does not keep other commands away from the log, whatever limit there is for replies.
func TestCommandsBesideTouches(t *testing.T) {
	m := conversation.NewMachine()
	m.Run(0, []string{"POLICY", "SET", "", "touch", "10%"})
	unwatch := fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("UNWATCH"), []byte("1")}}}}
	if m.AnswersTouches(func() fsm.Millis { return m.Clock }, []fsm.Request{unwatch}, 0) {
		t.Error("UNWATCH does not go through the log")
	}
	m.Run(0, []string{"RPUSH", "l", "x"})
	if reply, _ := runTouch(m, []string{"GETEX", "l", "EX", "0"}); !strings.HasPrefix(string(reply), "-WRONGTYPE ") {
		t.Errorf("GETEX: %q", reply)
	}
}

// touched runs the same commands on two machines.
type touched struct {
	*rand.Rand
	ours, exact        *conversation.Machine // with and without the policy
	share              int64                 // the value of the policy, in percent
	latest             map[string]int64      // the latest deadline that the policy allows for each key
	answered, commands int
}

func newTouched(seed uint64) *touched {
	return &touched{Rand: rand.New(rand.NewPCG(seed, 0)), ours: conversation.NewMachine(), exact: conversation.NewMachine(), latest: map[string]int64{}}
}

func (s *touched) step(t *testing.T) {
	if s.IntN(100) == 0 {
		s.share = []int64{0, 1, 10, 100}[s.IntN(4)]
		s.ours.Run(0, []string{"POLICY", "SET", "k", "touch", fmt.Sprint(s.share, "%")})
	}
	clock := s.ours.Clock + fsm.Millis(s.IntN(200))
	s.ours.Clock, s.exact.Clock = clock, clock
	key := fmt.Sprint("k", s.IntN(3))
	s.checkDeadline(t, key)
	args := s.command(key)
	got, answered := runTouch(s.ours, args)
	if want := s.exact.Run(0, args); !bytes.Equal(got, want) {
		t.Errorf("%v at %d: got %q, want %q", args, clock, got, want)
	}
	s.commands++
	if answered {
		s.answered++
	}
	if asks := strings.Contains(args[0]+strings.Join(args[2:], " "), "X"); asks && len(args) > 2 && string(got) != ":0\r\n" {
		deadline := s.number(s.exact, "PEXPIRETIME", key)
		s.latest[key] = deadline + (deadline-int64(clock))*s.share/100
	}
	s.checkDeadline(t, key)
	if got, want := s.ours.Run(0, []string{"GET", key}), s.exact.Run(0, []string{"GET", key}); !bytes.Equal(got, want) {
		t.Errorf("the value after %v at %d: got %q, want %q", args, clock, got, want)
	}
}

// command makes a command that asks for time, or one that changes something else.
func (s *touched) command(key string) []string {
	value, ttl := []string{"a", "a", "a", "b"}[s.IntN(4)], 4000+s.IntN(2)*s.IntN(4000)
	until, ms := fmt.Sprint(int64(s.ours.Clock)+int64(ttl)), fmt.Sprint(ttl)
	commands := [][]string{
		{"PEXPIRE", key, ms}, {"PEXPIRE", key, ms}, {"PEXPIREAT", key, until}, {"EXPIRE", key, fmt.Sprint(1 + ttl/1000)},
		{"PEXPIRE", key, ms, "XX"}, {"PEXPIRE", key, ms, "NX"}, {"PEXPIRE", key, "100"}, {"EXPIRE", key, "0"},
		{"SET", key, value, "PX", ms}, {"SET", key, value, "PXAT", until, "GET"}, {"SET", key, value, "PX", ms, "XX"}, {"PSETEX", key, ms, value},
		{"GETEX", key, "PX", ms}, {"GETEX", key, "PXAT", until}, {"GETEX", key},
		{"SET", key, value, "KEEPTTL"}, {"SET", key, value}, {"PERSIST", key}, {"DEL", key},
	}
	if s.IntN(3) > 0 {
		return commands[s.IntN(4)] // as session stores do
	}
	return commands[s.IntN(len(commands))]
}

// checkDeadline compares the deadlines of a key. If it has expired only without the policy, it is deleted,
// because commands would now have other replies.
func (s *touched) checkDeadline(t *testing.T, key string) {
	got, exact := s.number(s.ours, "PEXPIRETIME", key), s.number(s.exact, "PEXPIRETIME", key)
	if exact == -2 && got > 0 {
		if got > s.latest[key] {
			t.Errorf("%s is still there at %d, and expires at %d instead of %d", key, s.ours.Clock, got, s.latest[key])
		}
		s.ours.Run(0, []string{"DEL", key})
		return
	}
	if exact < 0 && got != exact || exact >= 0 && (got < exact || got > s.latest[key]) {
		t.Errorf("%s expires at %d, want %d to %d", key, got, exact, s.latest[key])
	}
}

func (s *touched) number(m *conversation.Machine, args ...string) (n int64) {
	fmt.Sscanf(string(m.Run(0, args)), ":%d", &n)
	return n
}
