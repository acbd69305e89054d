package backups

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
)

func TestRetentionKeepsTheLastBackupBeforeAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, _ := archiving(t, Access{})
		c.do("MSET a 1 b 2 c 3 d 4")
		c.work(every + time.Minute)
		before := c.digest()
		flush := c.do("FLUSHALL")
		c.work(time.Second)
		time.Sleep(6 * every)
		wantFiles(t, dir, "2:6 6:1 7:1 8:1")
		wantState(t, dir, flush-1, Access{}, before)

		c.do("MSET a 1 b 2 c 3")
		time.Sleep(every)
		wantFiles(t, dir, "7:1 8:1 9:4")
	})
}

func TestExtraBackupsDoNotShortenTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		s, _ := c.start("a", dir, Access{})
		time.Sleep(3*every + time.Second)
		for range 5 {
			s.Ask(t.Context(), false)
			time.Sleep(2 * time.Second)
		}
		wantFiles(t, dir, "2:1 3:1 7:1 8:1 9:1")
	})
}

func TestLogIsPrunedWithItsBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s, dir, _ := archiving(t, Access{})
		leftovers := []string{"claim-19990101T000000Z-0123456789abcdef", "log/0123456789abcdef-000000000009-after1-19990101T000000.000Z-00000000.zst.12.partial"}
		os.Mkdir(filepath.Join(dir, "log"), 0o700)
		for _, name := range append(leftovers, "log/mine.txt") {
			os.WriteFile(filepath.Join(dir, name), nil, 0o600)
		}
		c.work(5 * every)
		time.Sleep(logEvery)
		wantFiles(t, dir, "4:2 5:2 6:2")
		segments, labels := len(glob(dir, "log/*.zst")), len(glob(dir, "labels/*"))
		if want := int(2 * every / logEvery); segments < want || segments > want+2 || labels != 4 || len(glob(dir, "log/*")) != segments+1 {
			t.Errorf("%d segments, want about %d; %d labels", segments, want, labels)
		}
		o, err := List(t.Context(), dir, Access{}, true)
		if err != nil || len(o.Windows) != 1 || len(o.Faults) != 0 || !o.Windows[0].From.Time.Equal(s.Health().Archive.Since) {
			t.Errorf("%+v, %v; the record has %+v", o, err, s.Record().Log)
		}
	})
}

func TestFirstBackupWithoutKeysGoesWithItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := newFakeCluster(t, "c1", fsm.New()), t.TempDir()
		c.config.LogEvery = logEvery
		c.start("a", dir, Access{})
		time.Sleep(time.Second)
		c.do("SET k v")
		time.Sleep(2 * every)
		wantFiles(t, dir, "1:0 2:1 3:1")
		time.Sleep(every)
		wantFiles(t, dir, "2:1 3:1 4:1")
		if left := glob(dir, "log/*"); left != nil {
			t.Errorf("its log is left: %v", left)
		}
	})
}

// leftOver returns a destination with one backup and some other files, and a function that applies retention to it.
func leftOver(t *testing.T, names []string) (s *memoryStore, prune func(store.Store) error) {
	s = newMemoryStore(0, 0)
	newest := nameOf(seriesOf("c1"), 1, time.Now(), 1, false)
	for _, name := range append(names, newest) {
		s.add(name, nil)
	}
	return s, func(through store.Store) error {
		_, err := destination{Store: through}.prune(t.Context(), newest, Config{Every: every, Keep: 3})
		return err
	}
}

func segmentAt(at time.Time) segment {
	return segment{logChain: "0123456789abcdef", Position: Position{1, at}}
}

func TestLeftoversOfEveryKindAreRemoved(t *testing.T) {
	for _, offset := range []time.Duration{-2 * time.Hour, 24 * time.Hour} { // the latter was dated by a wrong clock
		synctest.Test(t, func(t *testing.T) {
			at := time.Now().Add(offset)
			backup, _ := parseName(nameOf(seriesOf("c1"), 1, at, 1, false))
			claim := "claim-" + at.UTC().Format(timeLayout) + "-0123456789abcdef"
			names := []string{label{backup: backup, logChain: noLogChain}.name(), segmentAt(at).name(), segmentAt(at).endName(), claim, claim + refusedSuffix}
			for _, name := range append(names, backup.name) {
				names = append(names, name+".12"+store.PartialSuffix)
			}
			s, prune := leftOver(t, names)
			if err := prune(s); err != nil || len(s.names) != 2 || s.names[0] != claim+refusedSuffix {
				t.Errorf("%v; left are %v", err, s.names)
			}
			if err := prune(s); err != nil || len(s.names) != 1 {
				t.Errorf("%v; left are %v", err, s.names)
			}
		})
	}
}

func TestManyHeldFilesDoNotHoldUpTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const held = 3 * maxRemoveFailures
		var names []string
		for i := range 3 * held {
			names = append(names, segmentAt(time.Now().Add(time.Duration(i)*time.Second-24*time.Hour)).name())
		}
		s, prune := leftOver(t, names)
		c := withKey(t, "c1")
		c.refuse("remove")
		wantError(t, prune(faultyStore{s, c}), "900 files could not be removed")
		if got := c.requests["remove"]; got > 2*maxRemoveFailures {
			t.Errorf("%d requests to a store that refuses all", got)
		}
		c.onAny = func(request string) error {
			if slices.Contains(names[:held], strings.TrimPrefix(request, "remove ")) {
				return errLocked
			}
			return nil
		}
		wantError(t, prune(faultyStore{s, c}), "300 files could not be removed")
	})
}

// A bucket's lock refuses to remove young files, and a legal hold one old file.
func TestRetentionGoesOnPastLockedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		c.onAny = func(request string) error {
			name, removes := strings.CutPrefix(request, "remove ")
			if e, ok := parseName(name); removes && ok && (e.number == 2 || time.Since(e.at) < 5*every) {
				return errors.New("locked")
			}
			return nil
		}
		s, _ := c.start("a", dir, Access{})
		time.Sleep(9*every + time.Second)
		wantFiles(t, dir, "2:1 6:1 7:1 8:1 9:1 10:1")
		if h := s.Health(); h.Error != "" || !strings.Contains(h.Retention, "3 files could not be removed") {
			t.Errorf("%+v", h)
		}
	})
}
