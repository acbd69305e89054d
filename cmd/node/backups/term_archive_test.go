package backups

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"holdfast/cluster/outbox"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

func TestRestoreToATimeAndToAnIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		access := keyFile(t, newKey())
		c, _, dir, _ := archiving(t, access)
		c.start("b", dir, access)
		digests := map[any]string{}
		for i := range need.Count(12, 25) {
			c.elect([]string{"a", "b"}[i%2])
			index := c.do("SET secret-%d v", i)
			digests[index], digests[time.Now().Add(time.Millisecond).In(time.FixedZone("", 3600)).Format(time.RFC3339Nano)] = c.digest(), c.digest()
			time.Sleep(time.Second)
			c.work(time.Minute)
		}
		time.Sleep(logEvery + time.Second)
		for until, digest := range digests {
			wantState(t, dir, until, access, digest)
		}
		wantState(t, dir, "", access, c.digest())
		for until, want := range map[any]string{"1999-12-31T00:00:00Z": "earliest restorable time", 1: "earliest restorable time", "2001-01-01T00:00:00Z": "does not reach", 1 << 30: "does not reach"} {
			_, err := loadUntil(t, dir, until, access)
			wantError(t, err, want)
		}
		if plain := glob(dir, "log/*.zst"); plain != nil {
			t.Errorf("not encrypted: %v", plain)
		}
	})
}

func TestNamedBackupIsRestoredAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, _ := archiving(t, Access{})
		first := c.digest()
		index := c.do("SET later v")
		later := c.digest()
		c.do("FLUSHALL")
		time.Sleep(2 * time.Second)
		m := wantState(t, glob(dir, "holdfast-*")[0], "", Access{}, first)
		wantState(t, glob(dir, "holdfast-*")[0], index, Access{}, later)
		if len(m.RegisteredNodes()) != 0 || m.Formed() != "" || RecordOf(m) != (Record{}) {
			t.Errorf("the new cluster has %v, %q and %+v of the old one", m.RegisteredNodes(), m.Formed(), RecordOf(m))
		}
	})
}

func TestIdleClusterArchivesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s, dir, _ := archiving(t, Access{})
		c.do("SET k v2")
		time.Sleep(logEvery)
		segments := glob(dir, "log/*")
		for range 100 {
			c.apply(fsm.Request{Calls: []fsm.Call{fsm.Probe()}})
			c.change(func() { c.commit(fsm.AppendCheck(nil, now())) })
			time.Sleep(15 * time.Second)
		}
		if got := glob(dir, "log/*"); len(segments) != 1 || !slices.Equal(got, segments) || s.Health().Archive.Lag > time.Second {
			t.Errorf("had %v, has %v; %+v", segments, got, s.Health().Archive)
		}
		if o, err := List(t.Context(), dir, Access{}, false); err != nil || len(o.Windows) != 3 || len(o.Notes) != 1 || len(o.Faults) != 0 {
			t.Errorf("while it is idle: %+v, %v", o, err)
		}
		idle, at := c.digest(), FormatTime(time.Now().Add(-every))
		c.do("DEL k")
		time.Sleep(time.Second)
		if o, err := List(t.Context(), dir, Access{}, false); err != nil || len(o.Windows) != 1 || len(o.Notes) != 0 {
			t.Errorf("after a write: %+v, %v", o, err)
		}
		wantState(t, dir, at, Access{}, idle)
	})
}

func TestStoreOutage(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, s, dir, _ := archiving(t, Access{})
			c.work(time.Minute)
			outage := time.Now()
			c.refuse("")
			c.work(time.Minute)
			during, index := c.digest(), c.do("GET k")
			c.work(time.Minute)
			if a := s.Health().Archive; a.Lag < 2*time.Minute || a.Error == "" {
				t.Errorf("%+v", a)
			}
			if compacted {
				c.change(func() { clear(c.log) })
			}
			c.refuse("never")
			c.work(time.Minute)
			time.Sleep(logEvery)
			wantState(t, dir, "", Access{}, c.digest())
			if a := s.Health().Archive; a.Lag > time.Second || a.Error != "" || (a.Gap.What != "") != compacted {
				t.Errorf("compacted is %v: %+v", compacted, a)
			}
			if !compacted {
				wantState(t, dir, index, Access{}, during)
				return
			}
			_, err := loadUntil(t, dir, index, Access{})
			wantError(t, err, "does not reach")
			named := lastReachable.FindStringSubmatch(fmt.Sprint(err))
			if named == nil {
				t.Fatalf("no time is named: %v", err)
			}
			// The archiver keeps the first segment that the store refuses. One is due at the very instant
			// at which the outage begins, so it keeps either that one or the next.
			lastWrite := outage.Add(-time.Second)
			reached, err := time.Parse(time.RFC3339, named[2])
			if err != nil || reached.Before(lastWrite) || reached.After(outage.Add(logEvery)) {
				t.Errorf("the outage began at %s, and the archive ends at %s", FormatTime(outage), named[2])
			}
		})
	}
}

func TestNewLeaderThatCaughtUpBySnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		c.work(3 * time.Second)
		c.change(func() { c.refusal = outbox.ErrDiskFull })
		stop() // it stores the last entries, but does not record that
		c.change(func() { c.refusal, c.log = nil, map[uint64][]byte{} })
		b, _ := c.start("a", dir, Access{})
		c.work(logEvery)
		time.Sleep(logEvery)
		wantFiles(t, dir, "1:1")
		wantState(t, dir, "", Access{}, c.digest())
		if gap := b.Health().Archive.Gap; gap.What != "" {
			t.Error(gap)
		}
	})
}

func TestBucketThatReplacesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s, dir, _ := archiving(t, Access{})
		failed := map[string]bool{}
		c.change(func() {
			c.onAny = func(request string) error { // the first read of each segment fails
				verb, name, _ := strings.Cut(request, " ")
				if verb == "put" && glob(dir, name) != nil || verb == "get" && !failed[name] {
					failed[name] = true
					return errors.New("refused")
				}
				return nil
			}
		})
		c.work(time.Minute)
		time.Sleep(2 * logEvery)
		if a := s.Health().Archive; a.Lag > time.Second || a.Error != "" {
			t.Errorf("%+v", a)
		}
	})
}

func TestMissingPieceEndsTheLogChain(t *testing.T) {
	for _, pattern := range []string{"log/*", "labels/holdfast-*"} {
		synctest.Test(t, func(t *testing.T) {
			c, s, dir, _ := archiving(t, Access{})
			c.work(time.Minute)
			os.Remove(glob(dir, pattern)[0])
			c.work(s.auditInterval() + time.Second)
			time.Sleep(logEvery)
			wantText(t, s.Health().Archive.Gap.What, "missing from the store")
			wantState(t, dir, "", Access{}, c.digest())
		})
	}
}

func TestStoppedLeaderArchivesItsLastWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		c.work(3 * time.Second)
		c.do("DEL k")
		stop()
		wantState(t, dir, "", Access{}, c.digest())
	})
}

var lastReachable = regexp.MustCompile(`restorable (?:time|(from it)) is (\S+) \(index (\d+)\)`)

// Whichever file is lost or damaged, a restore has the newest state or refuses, and the time that it names can be restored.
func TestNoSilentOlderState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dice, access := rand.New(rand.NewPCG(need.Seed(t), 0)), Access{}
		if dice.IntN(2) == 0 {
			access = keyFile(t, newKey())
		}
		c, _, dir, stop := archiving(t, access)
		time.Sleep(every - 30*time.Second)
		c.work(time.Minute)
		stop()
		refusals := 0
		for _, file := range slices.Concat(glob(dir, "holdfast-*"), glob(dir, "*/*")) {
			whole, _ := os.ReadFile(file)
			flipped := bytes.Clone(whole)
			flipped[dice.IntN(len(whole))] ^= 1 << dice.IntN(8)
			for _, damaged := range [][]byte{nil, {}, whole[:dice.IntN(len(whole))], flipped} {
				if os.Remove(file); damaged != nil {
					os.WriteFile(file, damaged, 0o600)
				}
				m, err := load(t, dir, access)
				if err == nil {
					if m.Snapshot().Digest() != c.digest() {
						t.Errorf("an older state, with %d of the %d bytes of %s", len(damaged), len(whole), file)
					}
					continue
				}
				refusals++
				named := lastReachable.FindStringSubmatch(err.Error())
				if !retry.IsFinal(err) || named == nil {
					t.Fatalf("%s: %v", file, err)
				}
				index, _ := strconv.ParseUint(named[3], 10, 64)
				from := dir
				if named[1] != "" {
					from = glob(dir, "holdfast-*")[0]
				}
				if m, err := loadUntil(t, from, named[2], access); err != nil || m.Index() < index {
					t.Errorf("%s: until %s: %v", file, named[0], err)
				}
			}
			os.WriteFile(file, whole, 0o600)
		}
		if refusals < 12 {
			t.Errorf("only %d refusals", refusals)
		}
	})
}

func TestLogChainWithoutItsBackupIsNotPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		c.do("SET k v2")
		c.change(func() { clear(c.log) })
		c.work(time.Minute)
		stop()
		os.Remove(glob(dir, "holdfast-*")[1])
		_, err := load(t, dir, Access{})
		wantError(t, err, "has been removed", "The latest restorable time is")
	})
}

func TestListOfFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		c.do("MSET kept 1 deleted 2")
		c.apply(fsm.Request{Calls: []fsm.Call{{DB: 1, Args: bytes.Fields([]byte("MSET deleted 1 cached 2"))}}})
		c.apply(fsm.Request{Calls: []fsm.Call{{Args: bytes.Fields([]byte("FLUSHALL WRONG"))}}})
		_, first := c.apply(fsm.Request{Calls: []fsm.Call{{DB: 1, Args: bytes.Fields([]byte("FLUSHDB"))}}})
		c.do("DEL deleted")
		c.work(time.Minute)
		second := c.do("EVAL redis.call('flushall') 0")
		c.do("FLUSHALL")
		stop()
		o, err := List(t.Context(), dir, Access{}, true)
		if err != nil || len(o.Flushes) != 2 || len(o.Faults) != 0 {
			t.Fatalf("%+v, %v", o, err)
		}
		for i, want := range []string{fmt.Sprint(first, 2, []int{1}), fmt.Sprint(second, 3, []int{0})} {
			if f := o.Flushes[i]; fmt.Sprint(f.Index, f.Keys, f.Databases) != want {
				t.Errorf("got %+v, want %s", f, want)
			}
		}
	})
}

// Object stores charge for requests, so this counts those of an hour.
func TestRequestsToTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		c.config = Config{Every: time.Hour, Keep: 1, LogEvery: logEvery}
		for _, name := range []string{"a", "b", "c"} {
			c.start(name, dir, Access{})
		}
		c.work(30 * time.Minute)
		c.change(func() { clear(c.requests) })
		c.work(time.Hour)
		c.change(func() {
			t.Log(c.requests)
			for verb, most := range map[string]int{"put": 730, "get": 370, "list": 500, "remove": 730} {
				if c.requests[verb] > most {
					t.Errorf("%d times %s", c.requests[verb], verb)
				}
			}
		})
	})
}

func FuzzDecodeSegment(f *testing.F) {
	d := newDraft(newEncoder(), "0123456789abcdef", 1, 0)
	d.add(3, fsm.AppendCheck(nil, 5), []fsm.Flush{{DB: 1, Keys: 2}})
	decoder, _ := zstd.NewReader(nil)
	plain, _ := decoder.DecodeAll(d.seal(), nil)
	if _, err := decodeSegment(plain, d.segment); err != nil {
		f.Fatal(err)
	}
	f.Add(plain)
	f.Fuzz(func(_ *testing.T, plain []byte) {
		c, _ := decodeSegment(plain, d.segment)
		m := fsm.New()
		for _, entry := range c.entries {
			m.Apply(entry.index, entry.data)
		}
	})
}

func TestParsePoint(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "17": "17", "2030-01-02T16:04:05+01:00": "2030-01-02T15:04:05.000Z", "2030-01-02 15:04:05.1239z": "2030-01-02T15:04:05.123Z",
		"0": "error", "-1": "error", "2030-01-02T15:04:05": "error", "2030-01-02": "error", "yesterday": "error", "0001-01-01T00:00:00Z": "error",
	} {
		point, err := ParsePoint(text)
		if got := point.String(); (err != nil) != (want == "error") || err == nil && got != want {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

// Logouts that the archive has are restored with it, so the warning must not count from the backup.
func TestRestoreWarnsFromItsLastWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		time.Sleep(time.Minute)
		c.do("FLUSHALL")
		time.Sleep(time.Second)
		stop()
		var log strings.Builder
		r, _ := NewRestore(dir, Point{}, Access{}, slog.New(slog.NewTextHandler(&log, nil)))
		if _, err := r.Seed(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		wantText(t, log.String(), "logged out since the last restored write", "since=2000-01-01T00:01:01", "a flush of 1 key at")
	})
}
