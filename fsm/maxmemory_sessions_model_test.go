package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

// twin is a machine at a fixed cluster version. Twins that get the same calls have the same seeds and request ids.
type twin struct {
	*fsm.Machine
	version fsm.Version
}

func newTwin(v fsm.Version) twin {
	m := twin{fsm.New(), v}
	m.Apply(1, fsm.AppendRegistration(nil, 1, "n", 1, 0))
	m.TrackChanges(true)
	return m
}

func (m twin) send(now fsm.Millis, seed uint64, r fsm.Request) string {
	seq := m.Index()
	section := fsm.Section{Incarnation: 1, LowWater: seq - 1, Count: 1, Requests: fsm.AppendRequest(nil, seq, r)}
	reply := m.Apply(seq+1, fsm.Stamp(fsm.AppendEntry(nil, now, seed, []fsm.Section{section}), m.version))[0].Reply
	changes, _ := m.Changes()
	return fmt.Sprintf("%s events %v changes %q", reply, m.Events(), changes)
}

// sessionKeys describes the keys that the random session policies cover.
func (m twin) sessionKeys(now fsm.Millis) (all []string) {
	var calls []fsm.Call
	for db := range uint8(3) {
		for _, key := range strings.Fields("s0 s1 s2 s3 h0 h1 h2 h3") {
			calls = slices.Concat(calls, callOf(db, "DUMP", key).Calls, callOf(db, "SESSION", "EXPLAIN", key).Calls)
		}
	}
	replies, _ := m.Read(now, 1, append(calls, callOf(0, "SESSION", "CHECK").Calls...))
	for _, reply := range replies {
		text, _, _ := strings.Cut(string(reply), "$5\r\nended\r\n") // version 6 has no history of endings
		all = append(all, strings.TrimPrefix(strings.TrimPrefix(text, "%12"), "%14"))
	}
	return append(all, fmt.Sprint(m.Memory().Used, " bytes"))
}

// At the limit, a request either is refused as in version 6 and leaves no trace, or has the effect that it has with
// enough memory. Memory grows only with the end of a login.
func TestFullStoreAgainstVersion6(t *testing.T) {
	admitted := 0
	for run := range uint64(need.Count(2, 25)) {
		seed := need.Seed(t) + run
		source := random.New(seed, "CONFIG", "EVAL", "EVALSHA", "FCALL", "FUNCTION", "XAUTOCLAIM", "ACL")
		old, current, now := newTwin(fsm.Version6), newTwin(fsm.LatestVersion), fsm.Millis(1_700_000_000_000)
		limit := func(bytes int64) {
			old.send(now, 0, callOf(0, "CONFIG", "SET", "maxmemory", fmt.Sprint(bytes)))
			current.send(now, 0, callOf(0, "CONFIG", "SET", "maxmemory", fmt.Sprint(bytes)))
		}
		for _, m := range []twin{old, current} {
			m.send(now, 0, callOf(0, "CONFIG", "SET", "notify-keyspace-events", "KEAn"))
			m.send(now, 0, callOf(0, "POLICY", "SET", "s", "USER", "@text", "FENCE", "1s"))
			m.send(now, 0, callOf(0, "POLICY", "SET", "h", "FIELD", "a", "FENCE", "1s"))
		}
		for step := range uint64(1500) {
			now += fsm.Millis(source.IntN(20))
			source.Now = int64(now)
			request := callOf(source.Database()%3, source.Command()...)
			cmd, err := fsm.Lookup(request.Calls[0].Args)
			isPolicy := slices.ContainsFunc(request.Calls[0].Args, func(arg []byte) bool { return bytes.Equal(arg, []byte("ANONYMOUS")) })
			if err != nil || isPolicy || fsm.CheckRequest(request, fsm.Version6) != nil || !cmd.Writes(request.Calls[0].Args) {
				continue
			}
			request.Multi = source.IntN(4) == 0 && cmd.Flags&fsm.NoMulti == 0
			if source.IntN(2) == 0 {
				limit(max(1, current.Memory().Used-1))
			}
			before, endings := current.Memory().Used, current.Counts().Sessions.Endings
			got, want := current.send(now, step, request), old.send(now, step, request)
			limit(0)
			if got != want && strings.Contains(want, "OOM") && !strings.Contains(got, "OOM") {
				admitted++
				if grown := current.Memory().Used - before; grown > 200 && current.Counts().Sessions.Endings == endings {
					t.Fatalf("seed %d: %q has added %d bytes at the limit", seed, request.Calls[0].Args, grown)
				}
				want = old.send(now, step, request)
			}
			gotAll, wantAll := append(current.sessionKeys(now), got), append(old.sessionKeys(now), want)
			for i := range wantAll {
				if gotAll[i] != wantAll[i] {
					t.Fatalf("seed %d: after %q: got %q, want %q", seed, request.Calls[0].Args, gotAll[i], wantAll[i])
				}
			}
		}
	}
	if admitted < 10 {
		t.Errorf("only %d writes were admitted, so this test shows little", admitted)
	}
}
