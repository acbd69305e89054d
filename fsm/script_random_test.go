package fsm

import (
	"slices"
	"strings"
	"testing"
)

const (
	randomScript          = "return tostring(math.random())"
	firstRandomOfSeedZero = "0.17082803611217"
)

// Each run of a script has its own random numbers, and they are the same on a node that comes from a snapshot.
func TestScriptsSeedEachRun(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("FUNCTION|LOAD|#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function() " + randomScript + " end}")
	restored := &versioned{restoredFrom(t, m.Machine), m.v, m.now}
	writes := slices.Concat(requestOf("EVAL|"+randomScript+"|0").Calls, requestOf("FCALL|f|0").Calls)
	reads := slices.Concat(requestOf("EVAL_RO|"+randomScript+"|0").Calls, requestOf("FCALL_RO|f|0").Calls)
	rolls := func(m *versioned) []string {
		var replies []Reply
		for _, result := range m.together(Request{Calls: writes[:1]}, Request{Calls: writes[1:]}, Request{Multi: true, Calls: slices.Concat(writes, reads)}) {
			replies = append(replies, result.Reply)
		}
		for _, seed := range []uint64{100, 101} {
			read, _ := m.Read(m.now, seed, reads)
			replies = append(replies, read...)
		}
		words := strings.Fields(string(slices.Concat(replies...)))
		return slices.DeleteFunc(words, func(word string) bool { return !strings.HasPrefix(word, "0.") })
	}
	got := rolls(m)
	if other := rolls(restored); !slices.Equal(got, other) {
		t.Errorf("got %v, and after a restore %v", got, other)
	}
	slices.Sort(got)
	got = slices.Compact(got)
	if len(got) != 10 {
		t.Errorf("got %v, want 10 different numbers", got)
	}
}

// Every FCALL and every restore runs a library again, and must find the same functions.
func TestLibrariesLoadWithoutRandomness(t *testing.T) {
	got := newVersioned(LatestVersion).do("FUNCTION|LOAD|#!lua name=l\nmath.random()")
	if !strings.Contains(got, "nonexistent global variable 'math'") {
		t.Errorf("got %q", got)
	}
}

func TestReplaySeedsAsOldRedis(t *testing.T) {
	got := NewReplay(1000).tx.run(requestOf("EVAL|" + randomScript + "|0").Calls[0])
	if !strings.Contains(string(got), firstRandomOfSeedZero) {
		t.Errorf("got %q, want %s", got, firstRandomOfSeedZero)
	}
}
