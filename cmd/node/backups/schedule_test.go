package backups

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"holdfast/cluster/outbox"
	"holdfast/cmd/node/backups/store"
)

func TestOneBackupPerIntervalWhoeverLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		os.WriteFile(filepath.Join(dir, "notes.rdb"), nil, 0o600)
		c.start("a", dir, Access{})
		b, _ := c.start("b", dir, Access{})
		time.Sleep(time.Second)
		wantFiles(t, dir, "1:1 notes.rdb")
		c.elect("b")
		time.Sleep(every / 2)
		wantFiles(t, dir, "1:1 notes.rdb")
		time.Sleep(4 * every)
		wantFiles(t, dir, "3:1 4:1 5:1 notes.rdb")
		r := b.Record()
		if file, err := os.Stat(filepath.Join(dir, r.Name)); err != nil || file.Size() != r.Bytes || file.Mode().Perm() != 0o600 ||
			!r.At.Equal(time.Now().Truncate(every)) || r.Error != "" || r.Pending != "" {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestLeaderLostDuringBackup(t *testing.T) {
	for name, stored := range map[string]func(whole []byte) []byte{
		"nothing": nil, "all": func(b []byte) []byte { return b }, "half": func(b []byte) []byte { return b[:len(b)/2] },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, dir := withKey(t, "c1"), t.TempDir()
				c.onPut = func(ctx context.Context, put func(io.Reader) error, r io.Reader) error {
					if whole, _ := io.ReadAll(r); stored != nil {
						put(bytes.NewReader(stored(whole)))
					}
					c.change(func() { c.onPut = nil })
					c.elect("b")
					<-ctx.Done()
					return ctx.Err()
				}
				c.start("a", dir, Access{})
				b, _ := c.start("b", dir, Access{})
				time.Sleep(5 * time.Second)
				wantFiles(t, dir, "1:1")
				if _, err := load(t, dir, Access{}); err != nil || b.Record().Name == "" || b.Record().Error != "" {
					t.Errorf("%v, %+v", err, b.Record())
				}
			})
		})
	}
}

func TestFailedBackupsDoNotCount(t *testing.T) {
	for want, fault := range map[string]func(context.Context, func(io.Reader) error, io.Reader) error{
		"refused":     func(context.Context, func(io.Reader) error, io.Reader) error { return errors.New("refused") },
		"no progress": func(ctx context.Context, _ func(io.Reader) error, _ io.Reader) error { <-ctx.Done(); return ctx.Err() },
		"not exist":   func(context.Context, func(io.Reader) error, io.Reader) error { return os.ErrNotExist },
		"corrupt": func(_ context.Context, put func(io.Reader) error, r io.Reader) error {
			return put(io.LimitReader(r, 90))
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, dir := withKey(t, "c1"), t.TempDir()
				s, _ := c.start("a", dir, Access{})
				time.Sleep(2*every + time.Second)
				wantFiles(t, dir, "1:1 2:1 3:1")
				good := s.Record()
				c.change(func() { c.onPut = fault })
				time.Sleep(2 * every)
				wantFiles(t, dir, "1:1 2:1 3:1")
				if r := s.Record(); !strings.Contains(r.Error, want) || r.Name != good.Name || !r.At.Equal(good.At) {
					t.Errorf("%+v", r)
				}
				c.change(func() { c.onPut = nil })
				time.Sleep(stallTimeout + retryAfter + time.Second)
				wantFiles(t, dir, "2:1 3:1 4:1")
				if r := s.Record(); r.Error != "" {
					t.Errorf("%+v", r)
				}
			})
		})
	}
}

// S3 may answer 403, not 404, for a missing object if the right to list is limited to a prefix.
func TestFailedUploadWhereMissingFilesAreDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		c.onGet = func(error) error { return errors.New("AccessDenied") }
		c.onPut = func(context.Context, func(io.Reader) error, io.Reader) error { return errors.New("down") }
		c.start("a", dir, Access{})
		time.Sleep(time.Second)
		wantFiles(t, dir, "")
		c.change(func() { c.onPut = nil })
		time.Sleep(every / 2)
		wantFiles(t, dir, "1:1")
	})
}

func TestEmptyClusterDisplacesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		_, stop := c.start("a", dir, Access{})
		time.Sleep(every + time.Second)
		c.do("FLUSHALL")
		time.Sleep(4 * every)
		wantFiles(t, dir, "1:1 2:1 4:0 5:0 6:0")
		stop()

		s, stop := withKey(t, "started empty").start("a", dir, Access{})
		time.Sleep(every)
		wantFiles(t, dir, "1:1 2:1 4:0 5:0 6:0")
		if r := s.Record(); !strings.Contains(r.Error, "another cluster") {
			t.Errorf("%+v", r)
		}
		stop()

		restored, err := load(t, dir, Access{})
		if err != nil {
			t.Fatal(err)
		}
		c = newFakeCluster(t, "c2", restored)
		c.do("SET k v")
		c.start("a", dir, Access{})
		time.Sleep(every)
		wantFiles(t, dir, "2:1 6:0 7:1 8:1")
	})
}

func TestWrongClockDoesNotSuspendBackups(t *testing.T) {
	s, now := Config{Every: time.Hour}, time.Date(2030, 1, 1, 12, 59, 59, 0, time.UTC)
	for ahead, want := range map[time.Duration]bool{-time.Hour: true, -time.Minute: false, 2 * time.Second: false, 24 * time.Hour: true} {
		if s.isDue(Record{At: now.Add(ahead)}, now) != want {
			t.Errorf("with a backup at %v from now, due is not %v", ahead, want)
		}
	}
}

func TestRestoreNamesTheNextOlder(t *testing.T) {
	key := newKey()
	for _, encrypted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, dir, access := withKey(t, "c1"), t.TempDir(), Access{}
			if encrypted {
				access = keyFile(t, "# a comment", key)
			}
			_, err := load(t, dir, access)
			wantError(t, err, "no scheduled backup")
			c.do("SET session-id v")
			_, stop := c.start("a", dir, access)
			time.Sleep(2*every + time.Second)
			stop()
			files, _ := filepath.Glob(filepath.Join(dir, "holdfast-*"))
			whole, _ := os.ReadFile(files[2])
			if bytes.Contains(whole, []byte("session-id")) == encrypted {
				t.Errorf("encrypted is %v, and the file is %q", encrypted, whole)
			}
			flipped := bytes.Clone(whole)
			flipped[len(whole)-20] ^= 1
			for _, damaged := range [][]byte{nil, whole[:30], whole[:len(whole)-1], flipped} {
				os.WriteFile(files[2], damaged, 0o600)
				_, err := load(t, dir, access)
				wantError(t, err, files[2], "corrupt", "next older backup is "+files[1])
			}
			if m, err := load(t, files[1], access); err != nil || m.Snapshot().Digest() != c.machine.Snapshot().Digest() {
				t.Errorf("the older one: %v", err)
			}
			os.Remove(files[0])
			_, err = load(t, files[0], access)
			wantError(t, err, "no such file", "no older")
			if encrypted {
				_, err = load(t, files[1], Access{})
				wantError(t, err, "set backup-key-file")
				_, err = load(t, files[1], keyFile(t, newKey()))
				wantError(t, err, "no identity")
				if _, err = load(t, files[1], keyFile(t, newKey(), key)); err != nil {
					t.Errorf("after a rotation: %v", err)
				}
			}
			os.WriteFile(filepath.Join(dir, nameOf(seriesOf("c2"), 1, time.Now(), 1, false)), whole, 0o600)
			_, err = load(t, dir, access)
			wantError(t, err, "several clusters")
		})
	}
}

func TestSettingsAreRefusedWithoutEcho(t *testing.T) {
	const secret = "hunter2"
	for _, c := range []Config{
		{To: "s3://id:" + secret + "@bucket/x"}, {To: "s3://bucket?key=" + secret}, {To: "s3://id:a/" + secret + "@bucket"},
		{To: "https://" + secret}, {To: "s3:/" + secret}, {To: "s3://"}, {To: "~/" + secret},
		{To: "s3://bucket", Access: Access{S3: store.S3{Endpoint: "http://id:" + secret + "@127.0.0.1"}}},
		{To: "s3://bucket", Access: Access{S3: store.S3{Endpoint: secret}}},
		{To: "/backup", Access: Access{KeyFile: "AGE-SECRET-KEY-" + secret}},
		{To: "/backup", Access: keyFile(t, secret)}, {To: "/backup", Access: keyFile(t, "AGE-SECRET-KEY-1"+secret)}, {To: "/backup", Access: keyFile(t)},
	} {
		c.Every, c.Keep = time.Hour, 1
		if _, err := NewSchedule(c, quiet); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for _, c := range []Config{{To: "/backup", Every: time.Hour}, {To: "/backup", Keep: 1}, {To: "/backup", Every: time.Hour, Keep: 1, LogEvery: time.Millisecond}} {
		_, err := NewSchedule(c, quiet)
		wantError(t, err, "want at least 1")
	}
}

func TestRecipientIsNoKey(t *testing.T) {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	c := Config{To: "/backup", Access: keyFile(t, identity.Recipient().String()), Every: time.Hour, Keep: 1}
	if _, err := NewSchedule(c, quiet); err == nil || !strings.Contains(err.Error(), "this is a recipient") {
		t.Errorf("got %v", err)
	}
}

func TestBackupWithoutAMajorityThatStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		s, _ := c.start("a", dir, Access{})
		time.Sleep(time.Second)
		c.do("SET last value")
		c.change(func() { c.refusal = outbox.ErrDiskFull })
		time.Sleep(every)
		wantState(t, dir, "", Access{}, c.digest())
		c.refuse("put")
		time.Sleep(every)
		wantText(t, s.Health().Error, "refused")
	})
}

// The successor would take a backup that is not recorded for another cluster's, and end the archive's chain.
func TestLeaderThatShutsDownLeavesTheBackupToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		c.change(func() { c.refusal = outbox.ErrClosed })
		time.Sleep(every)
		stop()
		c.change(func() { c.refusal = nil })
		c.elect("b")
		c.start("b", dir, Access{})
		c.work(logEvery)
		time.Sleep(2 * logEvery)
		if gap := RecordOf(c.machine).Gap.What; gap != "" {
			t.Errorf("the archive has a gap: %s", gap)
		}
		wantState(t, dir, "", Access{}, c.digest())
	})
}

func TestFolderThatIsNotShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withKey(t, "c1")
		a, _ := c.start("a", t.TempDir(), Access{})
		b, _ := c.start("b", t.TempDir(), Access{})
		time.Sleep(3 * time.Second)
		wantText(t, b.Health().Unseen, "is the destination shared")
		if unseen := a.Health().Unseen; unseen != "" {
			t.Error(unseen)
		}
	})
}

func TestVanishedBackupIsReportedAndReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		s, _ := c.start("a", dir, Access{})
		time.Sleep(time.Second)
		lost := glob(dir, "holdfast-*")[0]
		os.Remove(lost)
		time.Sleep(maxWatchInterval + time.Second)
		wantFiles(t, dir, "2:1")
		wantText(t, s.Health().Lost.What, lost)
	})
}

func TestNewDestinationIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		_, stop := c.start("a", t.TempDir(), keyFile(t, newKey()))
		time.Sleep(time.Second)
		stop()
		s, _ := c.start("a", dir, Access{})
		time.Sleep(3 * time.Second)
		wantFiles(t, dir, "1:1")
		if h := s.Health(); h.Error+h.Unseen+h.Lost.What != "" {
			t.Errorf("%+v", h)
		}
	})
}

func TestEncryptedSeriesNeverGoesOnInPlainText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, _ := archiving(t, keyFile(t, newKey()))
		b, _ := c.start("b", dir, Access{})
		c.elect("b")
		c.work(every + time.Minute)
		if plain := slices.Concat(glob(dir, "*.rdb"), glob(dir, "log/*.zst")); plain != nil {
			t.Errorf("it has written %v", plain)
		}
		wantText(t, b.Health().Error, "no backup-key-file")
		wantText(t, b.Health().Archive.Error, "no backup-key-file")
	})
}

func TestReplacedKeyGetsItsBackupAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir, access := withKey(t, "c1"), t.TempDir(), keyFile(t, newKey())
		c.start("a", dir, access)
		time.Sleep(time.Second)
		os.WriteFile(access.KeyFile, []byte(newKey()), 0o600)
		time.Sleep(maxWatchInterval + time.Second)
		wantState(t, dir, "", access, c.digest())
	})
}

func TestBackupOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		c.start("a", dir, Access{})
		b, _ := c.start("b", dir, Access{})
		time.Sleep(time.Second)
		for _, want := range []string{"1:1 2:1", "1:1 2:1 3:1"} {
			number, err := b.Ask(t.Context(), false)
			time.Sleep(time.Second)
			wantFiles(t, dir, want)
			if r := b.Record(); err != nil || r.Answered != number {
				t.Errorf("request %d: %v, %+v", number, err, r)
			}
		}
	})
}

// The record of release 0.1.0 has no cluster, and its backups have no labels.
func TestSeriesOfEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		name := nameOf(seriesOf("c1"), 7, time.Now(), 1, false)
		var file bytes.Buffer
		c.machine.Snapshot().WriteBackup(&file)
		os.WriteFile(filepath.Join(dir, name), file.Bytes(), 0o600)
		c.do(`CONFIG SET backup-record {"name":%q,"at":%q}`, name, FormatTime(time.Now()))
		old, at := c.digest(), FormatTime(time.Now())
		time.Sleep(time.Minute)
		c.config.LogEvery = logEvery
		c.start("a", dir, Access{})
		c.work(3 * time.Second)
		wantFiles(t, dir, "7:1 8:2")
		wantState(t, dir, at, Access{}, old)
	})
}
