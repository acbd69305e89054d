package fsm

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

func TestWhichSectionsAreQuick(t *testing.T) {
	for line, want := range map[string][2]bool{
		"SET|k|v":               {true, true},
		"EVAL|return 1|0":       {false, true},
		"EVALSHA|abc|0":         {false, true},
		"FCALL|f|0":             {false, true},
		"EVAL_RO|return 1|0":    {false, true},
		"SCRIPT|LOAD|return 1":  {false, false},
		"FUNCTION|LOAD|library": {false, false},
		"SORT|k|STORE|sorted":   {false, false},
	} {
		s := Section{Incarnation: 1, Count: 1, Requests: AppendRequest(nil, 1, requestOf(line))}
		if got := [2]bool{s.IsQuick(), s.IsQuickButForScripts()}; got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

// Whatever makes a script slow, the marked entries behind it run no script, and run all else that no script precedes in its batch.
// A machine that is restored from a snapshot at any point decides the same.
func TestScriptsBehindSlowOnes(t *testing.T) {
	type kind struct {
		request      Request
		script, slow bool
	}
	const loop = "EVAL|for i=1,ARGV[1] do end|0|"
	inTransaction := Request{Multi: true, Calls: slices.Concat(requestOf("INCR|n").Calls, requestOf(loop+"1e6").Calls)}
	kinds := []kind{
		{requestOf("INCR|n"), false, false},
		{requestOf("SETEX|k|100|v"), false, false},
		{requestOf(loop + "10"), true, false},
		{requestOf("FCALL|quick|0"), true, false},
		{requestOf(loop + "1e6"), true, true},
		{requestOf("EVAL|string.rep('x', 1e7)|0"), true, true},
		{requestOf("EVAL|local function f(n) if n > 0 then f(n-1) f(n-1) end end f(16)|0"), true, true},
		{requestOf("EVAL|redis.call('lrange', 'long', 0, -1)|0"), true, true},
		{requestOf("EVAL|for i=1,1e6 do end error('late')|0"), true, true},
		{requestOf("EVAL|while true do end|0"), true, true},
		{requestOf("FCALL|slow|0"), true, true},
		{inTransaction, true, true},
		{requestOf("EVAL|" + strings.Repeat("x=1 ", 5000) + "no syntax|0"), true, true},
	}
	m := newVersioned(VersionScriptOverlap)
	m.do("FUNCTION|LOAD|#!lua name=l\nredis.register_function('quick', function() end) " +
		"redis.register_function('slow', function() for i=1,1e6 do end end)")
	m.do("EVAL|for i=1,5000 do redis.call('rpush', 'long', i) end|0")
	m.do("CONFIG|SET|" + ScriptWorkSetting + "|2400000") // two slow scripts stay below maxEntryWork

	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	seq, behindSlow := uint64(1000), false
	for range 150 {
		var sections []Section
		if marked := dice.IntN(3) > 0; marked {
			sections = append(sections, BehindScripts)
		} else {
			behindSlow = false
		}
		var want []bool
		slow := false
		for range 2 {
			first := kinds[dice.IntN(1+dice.IntN(len(kinds)))]
			s := Section{Incarnation: 1, Count: 2}
			for _, r := range []Request{first.request, requestOf("INCR|n")} {
				seq++
				s.Requests = AppendRequest(s.Requests, seq, r)
				want = append(want, behindSlow && first.script)
			}
			slow = slow || first.slow
			sections = append(sections, s)
		}
		entry := Stamp(AppendEntry(nil, m.now, 1, sections), m.v)
		if err := CheckEntry(entry); err != nil {
			t.Fatal(err)
		}
		var got []bool
		for _, result := range m.Apply(m.Index()+1, entry) {
			got = append(got, result.Fate == FateDeferred)
		}
		behindSlow = behindSlow || slow
		if !slices.Equal(got, want) || m.HasSlowScripts() != behindSlow {
			t.Fatalf("entry %d: deferred %v and has slow scripts: %v, want %v and %v", m.Index(), got, m.HasSlowScripts(), want, behindSlow)
		}
		if dice.IntN(5) == 0 {
			m.Machine = restoredFrom(t, m.Machine)
		}
	}
}
