package fsm_test

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/random"
)

// keysAtLimits fills keys that package random names. Most have a size at which one element more or less changes their form.
const keysAtLimits = `
	for k, size in pairs({[0] = 3, 128, 129, 512}) do
		for i = 1, size do
			redis.call('append', 's' .. k, 'a')
			redis.call('rpush', 'l' .. k, i)
			redis.call('sadd', 'e' .. k, k == 3 and i or 'm' .. i)
			redis.call('hset', 'h' .. k, 'f' .. i, i)
			redis.call('zadd', 'z' .. k, i, 'm' .. i)
			redis.call('xadd', 'x' .. k, i, 'a', i)
		end
		redis.call('xgroup', 'create', 'x' .. k, 'g', 0)
		redis.call('xreadgroup', 'group', 'g', 'a', 'count', 50, 'streams', 'x' .. k, '>')
	end
	redis.call('hexpire', 'h2', 1e6, 'fields', 1, 'f1')`

// conversions change the form of one of those keys.
var conversions = []string{
	"HSET h3 new 1", "HSETEX h3 EX 100 FIELDS 2 f1 1 new 1", "HSETEX h3 EXAT 1 FIELDS 2 a 1 b 1",
	"HSETEX h2 EX 100 FIELDS 1 f2 " + strings.Repeat("v", 65),
	"SADD e1 new", "SADD e3 0", "SREM e2 m1", "SPOP e2 5", "SMOVE e2 e1 m129",
	"ZADD z1 0 new", "ZREM z2 m1", "ZPOPMIN z2", "ZREMRANGEBYRANK z3 0 400",
}

// A limit can end a command wherever it is charged, also between two of its changes, and nothing of it may remain. A script uses
// up all but a random part of its instructions and then runs a command. If that stays within the limit, a loop reaches it.
func TestLimitInsideCommandIsUndone(t *testing.T) {
	const (
		useUp  = "for i=1,table.remove(ARGV) do end "
		script = useUp + "redis.pcall(unpack(ARGV)) while true do end"
	)
	source := random.New(panicSeed(t))
	keysOf := func(m *fsm.Machine) string {
		var keys strings.Builder
		if _, err := m.Snapshot().WriteKeys(&keys); err != nil {
			t.Fatal(err)
		}
		next, _ := m.NextDeadline()
		return fmt.Sprint(m.Memory().Used, next, keys.String())
	}
	untouched := machineAtLimits(t)
	want := keysOf(untouched)
	all := sort.Search(100_000, func(n int) bool { return exceeds(untouched, "EVAL", useUp, "0", strconv.Itoa(n)) })
	for round := range 10 {
		m := machineAtLimits(t)
		if round%2 == 1 {
			m.Snapshot() // values are then copied, and not changed in place
		}
		for i := range 150 {
			command := source.Command()
			if i%3 == 0 {
				command = strings.Fields(conversions[source.IntN(len(conversions))])
			}
			left := int(math.Pow(float64(all), source.Float64()))
			line := slices.Concat([]string{"EVAL", script, "0"}, command, []string{strconv.Itoa(all - left)})
			if !exceeds(m, line...) {
				t.Fatalf("%.200q has not reached the limit", command)
			}
		}
		if keysOf(m) != want {
			t.Fatalf("round %d has changed the keys", round)
		}
	}
}

// machineAtLimits returns a machine with keysAtLimits and the lowest limit for scripts.
func machineAtLimits(t *testing.T) *fsm.Machine {
	m := fsm.New()
	m.OnPanic = func(p fsm.Panic) { t.Errorf("%s panics: %v\n%s", p.Command, p.Value, p.Stack) }
	m.Apply(1, fsm.AppendRegistration(nil, 1000, "n1", 1, 0))
	if exceeds(m, "EVAL", keysAtLimits, "0") || exceeds(m, "CONFIG", "SET", fsm.ScriptWorkSetting, "100000") {
		t.Fatal("the keys exceed a limit")
	}
	return m
}

// exceeds applies a command and reports whether a limit has ended it.
func exceeds(m *fsm.Machine, words ...string) bool {
	call := fsm.Call{}
	for _, word := range words {
		call.Args = append(call.Args, []byte(word))
	}
	index := m.Index() + 1
	request := fsm.AppendRequest(nil, index, fsm.Request{Calls: []fsm.Call{call}})
	section := fsm.Section{Incarnation: 1, LowWater: index - 1, Count: 1, Requests: request}
	entry := fsm.AppendEntry(nil, 2000, 1, append(fsm.Marks(fsm.LatestVersion), section))
	return fsm.ExceedsLimit(m.Apply(index, fsm.Stamp(entry, fsm.LatestVersion))[0].Reply)
}
