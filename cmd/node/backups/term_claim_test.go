package backups

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// restored returns a cluster that has the settings of another and was restored from its backups.
func restored(t *testing.T, of *fakeCluster, dir string, until any) *fakeCluster {
	m, err := loadUntil(t, dir, until, Access{})
	if err != nil {
		t.Fatal(err)
	}
	c := newFakeCluster(t, "restored", m)
	c.config = of.config
	return c
}

func TestCopyCannotWriteWhileTheOriginalLives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		production, s, dir, stop := archiving(t, Access{})
		staging := restored(t, production, dir, "")
		staging.config.Every = time.Second // so it cannot go by its own intervals
		copied, _ := staging.start("a", dir, Access{})
		staging.work(takeOver)
		wantText(t, copied.Health().Error, "another cluster writes")

		copied.Ask(t.Context(), true)
		production.work(takeOver + logEvery)
		wantText(t, copied.Health().Error, "another cluster writes")
		if h := s.Health(); h.Error+h.Archive.Error+h.Archive.Gap.What != "" {
			t.Errorf("the original: %+v", h)
		}

		last := production.do("INCR counter")
		stop()
		staging.work(every)
		wantFiles(t, dir, "1:1")
		wantState(t, dir, "", Access{}, production.digest())

		copied.Ask(t.Context(), true)
		time.Sleep(takeOver + time.Minute)
		wantState(t, dir, "", Access{}, staging.digest())
		wantState(t, glob(dir, "holdfast-*")[0], last, Access{}, production.digest())
	})
}

func TestRestoredClusterContinuesTheSeries(t *testing.T) {
	for name, want := range map[string]string{"to the end": "4:2 5:2 6:2", "to an earlier index": "1:1 4:2 5:2 6:2"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lost, _, dir, stop := archiving(t, Access{})
				var until any = lost.do("INCR counter")
				lost.work(time.Minute)
				stop()
				if name == "to the end" {
					until = ""
				}
				c := restored(t, lost, dir, until)
				s, _ := c.start("a", dir, Access{})
				c.work(takeOver + logEvery)
				time.Sleep(logEvery)
				wantState(t, dir, "", Access{}, c.digest())
				time.Sleep(4 * every)
				wantFiles(t, dir, want)
				if h := s.Health(); h.Error+h.Unseen+h.Archive.Gap.What != "" {
					t.Errorf("%+v", h)
				}
			})
		})
	}
}

// The site was cut off, a restored cluster has taken its place, and then it returns.
func TestReplacedClusterDoesNotTakeTheSeriesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, s, dir, _ := archiving(t, Access{})
		old.refuse("")
		c := restored(t, old, dir, "")
		c.start("a", dir, Access{})
		c.work(takeOver)
		old.refuse("never")
		old.work(every)
		wantText(t, s.Health().Error, "another cluster writes")
		wantState(t, dir, "", Access{}, c.digest())
	})
}

func TestRecoveredClusterKeepsTheNewerBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		_, stop := c.start("a", dir, Access{})
		time.Sleep(time.Second)
		survivor := c.clone()
		survivor.id = "c1-1-recovered"
		c.do("SET k newer")
		time.Sleep(every)
		stop()
		survivor.start("a", dir, Access{})
		time.Sleep(5 * every)
		wantFiles(t, dir, "2:1 6:1 7:1 8:1")
		wantState(t, glob(dir, "holdfast-*")[0], "", Access{}, c.digest())
	})
}

// Clones have one id and one record. So has a cluster whose machines were all set back.
func TestClonesDoNotMixTheirHistories(t *testing.T) {
	for _, bothRun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, first, dir, stop := archiving(t, Access{})
			c.work(time.Minute)
			clone := c.clone()
			c.do("SET history first")
			c.work(time.Minute)
			if !bothRun {
				stop()
			}
			for range 200 { // it is further than the archive before it leads
				clone.do("SET history second")
			}
			second, _ := clone.start("a", dir, Access{})
			go c.work(2 * every)
			clone.work(2 * every)
			time.Sleep(2 * logEvery)
			if first.Record().Barred || second.Record().Barred != bothRun {
				t.Errorf("both run: %v; the first has %+v, the second %+v", bothRun, first.Record(), second.Record())
			}
			wantState(t, dir, "", Access{}, map[bool]*fakeCluster{true: c, false: clone}[bothRun].digest())
		})
	}
}

func TestOriginalWithoutItsKeyStillRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey()
		access := keyFile(t, key)
		production, _, dir, _ := archiving(t, access)
		m := wantState(t, dir, "", access, production.digest())
		os.Remove(access.KeyFile)
		copied, _ := newFakeCluster(t, "staging", m).start("a", dir, keyFile(t, key))
		time.Sleep(takeOver)
		wantText(t, copied.Health().Error, "another cluster writes")
	})
}

// The original could not answer the claim, and the operator deletes the copy's backup.
func TestSeriesIsHandedBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		production, s, dir, _ := archiving(t, Access{})
		production.refuse("")
		copied, _ := restored(t, production, dir, "").start("a", dir, Access{})
		time.Sleep(takeOver)
		os.Remove(glob(dir, "holdfast-*")[1])
		production.refuse("never")
		time.Sleep(2 * takeOver)
		if s.Record().Barred || !copied.Record().Barred {
			t.Errorf("the original has %+v, the copy %+v", s.Record(), copied.Record())
		}
	})
}

// Release 0.1.0 writes no labels, and answers no claims.
func TestCopyYieldsToAnOriginalOfTheEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		production, dir := withKey(t, "c1"), t.TempDir()
		backUp := func(number int) {
			var file bytes.Buffer
			production.machine.Snapshot().WriteBackup(&file)
			os.WriteFile(filepath.Join(dir, nameOf(seriesOf("c1"), number, time.Now(), 1, false)), file.Bytes(), 0o600)
		}
		backUp(1)
		copied, _ := restored(t, production, dir, "").start("a", dir, Access{})
		time.Sleep(every / 2)
		backUp(3)
		time.Sleep(2 * every)
		wantFiles(t, dir, "1:1 2:1 3:1")
		wantText(t, copied.Health().Error, "another cluster writes")
	})
}

// The site is lost during an upload, whose label is left.
func TestLogOfTheKeptBackupStaysWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost, _, dir, stop := archiving(t, Access{})
		early := lost.do("INCR counter")
		lost.change(func() {
			lost.onPut = func(ctx context.Context, _ func(io.Reader) error, _ io.Reader) error { <-ctx.Done(); return ctx.Err() }
		})
		time.Sleep(every)
		lost.work(time.Minute)
		last := lost.do("INCR counter")
		stop()
		restored(t, lost, dir, early).start("a", dir, Access{})
		time.Sleep(5 * every)
		wantState(t, glob(dir, "holdfast-*")[0], last, Access{}, lost.digest())
	})
}

// A save of the record that is slow to commit must not replace a later one. If the leader changed then, its successor would take the
// newest backup for another cluster's.
func TestSlowSaveDoesNotUndoALaterOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s, _, _ := archiving(t, Access{})
		c.change(func() { c.delay = 2*time.Second + s.poll/2 })
		c.do("SET k w") // archiving it changes the record
		for isPending := true; isPending; time.Sleep(s.poll) {
			c.change(func() { isPending = c.delay > 0 })
		}
		before := s.Record().Name
		if _, err := s.Ask(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		for range 5 * time.Second / (s.poll / 4) {
			time.Sleep(s.poll / 4)
			synctest.Wait()
			made, replicated := s.Record().Name, RecordOf(c.machine)
			if made != replicated.Name && made != replicated.Pending {
				t.Fatalf("the replicated record does not know of %s: %+v", made, replicated)
			}
		}
		if s.Record().Name == before {
			t.Error("no backup was made")
		}
	})
}
