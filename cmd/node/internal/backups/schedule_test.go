package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

var quiet = slog.New(slog.DiscardHandler)

// fakeCluster is one state machine that its nodes share, and the faults of their store.
type fakeCluster struct {
	t  *testing.T
	id string

	mu      sync.Mutex
	machine *fsm.Machine
	origin  uint64
	leader  string
	onGet   func(err error) error // replaces the store's error
	onPut   func(ctx context.Context, put func(io.Reader) error, r io.Reader) error
}

func newFakeCluster(t *testing.T, id string, m *fsm.Machine) *fakeCluster {
	c := &fakeCluster{t: t, id: id, machine: m, leader: "a", origin: m.Index() + 1}
	m.Apply(c.origin, fsm.Stamp(fsm.AppendRegistration(nil, 1, "a", 1, 0), fsm.Version3))
	m.Apply(c.origin+1, fsm.AppendFormed(nil, 1, id))
	return c
}

func (c *fakeCluster) change(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *fakeCluster) apply(r fsm.Request) fsm.Reply {
	c.mu.Lock()
	defer c.mu.Unlock()
	index := c.machine.Index() + 1
	section := fsm.Section{Incarnation: c.origin, Count: 1, Requests: fsm.AppendRequest(nil, index, r)}
	return c.machine.Apply(index, fsm.AppendEntry(nil, 1, 0, []fsm.Section{section}))[0].Reply
}

func (c *fakeCluster) do(line string) {
	c.apply(fsm.Request{Calls: []fsm.Call{{Args: bytes.Fields([]byte(line))}}})
}

type fakeNode struct {
	*fakeCluster
	name string
}

func (n fakeNode) Membership() (s status.Status) {
	n.change(func() { s = status.Status{NodeID: n.name, LeaderID: n.leader, ClusterID: n.id} })
	return s
}

func (n fakeNode) Setting(name string) (string, bool) { return n.machine.Setting(name) }

func (n fakeNode) Read(context.Context, []fsm.Call, int) ([]fsm.Reply, error) { return nil, nil }

func (n fakeNode) Write(_ context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	return []fsm.Reply{n.apply(group[0])}, nil
}

func (n fakeNode) Snapshot(context.Context) (s *fsm.Snapshot, _ error) {
	n.change(func() { s = n.machine.Snapshot() })
	return s, nil
}

type faultyStore struct {
	store
	c *fakeCluster
}

func (s faultyStore) put(ctx context.Context, name string, r io.Reader) error {
	s.c.mu.Lock()
	onPut := s.c.onPut
	s.c.mu.Unlock()
	if onPut == nil {
		return s.store.put(ctx, name, r)
	}
	return onPut(ctx, func(r io.Reader) error { return s.store.put(ctx, name, r) }, r)
}

func (s faultyStore) get(ctx context.Context, name string) (io.ReadCloser, error) {
	file, err := s.store.get(ctx, name)
	if err != nil && s.c.onGet != nil {
		err = s.c.onGet(err)
	}
	return file, err
}

const every = 10 * time.Minute

// start runs a node's schedule, which keeps three backups.
func (c *fakeCluster) start(name, dir string, access Access) (s *Schedule, stop func()) {
	s, err := NewSchedule(Config{To: dir, Every: every, Keep: 3, Access: access}, quiet)
	if err != nil {
		c.t.Fatal(err)
	}
	s.archive.store = faultyStore{s.archive.store, c}
	stop = s.Start(fakeNode{c, name})
	c.t.Cleanup(stop)
	return s, stop
}

// wantFiles compares a directory with a list of NUMBER:KEYS, the oldest first.
func wantFiles(t *testing.T, dir, want string) {
	t.Helper()
	synctest.Wait()
	names, _ := directory(dir).list(t.Context())
	for i, name := range names {
		if e, ok := parseName(name); ok {
			names[i] = fmt.Sprintf("%d:%d", e.number, e.keys)
		}
	}
	if got := strings.Join(names, " "); got != want {
		t.Fatalf("the directory has %q, want %q", got, want)
	}
}

func withKey(t *testing.T, id string) *fakeCluster {
	c := newFakeCluster(t, id, fsm.New())
	c.do("SET k v")
	return c
}

func TestOneBackupPerIntervalWhoeverLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := withKey(t, "c1"), t.TempDir()
		os.WriteFile(filepath.Join(dir, "notes.rdb"), nil, 0o600)
		c.start("a", dir, Access{})
		b, _ := c.start("b", dir, Access{})
		time.Sleep(time.Second)
		wantFiles(t, dir, "1:1 notes.rdb")
		c.change(func() { c.leader = "b" })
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
					c.change(func() { c.leader, c.onPut = "b", nil })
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
		wantFiles(t, dir, "2:1 4:0 5:0 6:0 7:1 8:1")
	})
}

func TestWrongClockDoesNotSuspendBackups(t *testing.T) {
	s, now := Schedule{Config: Config{Every: time.Hour}}, time.Date(2030, 1, 1, 12, 59, 59, 0, time.UTC)
	for ahead, want := range map[time.Duration]bool{-time.Hour: true, -time.Minute: false, 2 * time.Second: false, 24 * time.Hour: true} {
		if s.isDue(Record{At: now.Add(ahead)}, now) != want {
			t.Errorf("with a backup at %v from now, due is not %v", ahead, want)
		}
	}
}

// load gives a restore a minute.
func load(t *testing.T, from string, access Access) (*fsm.Machine, error) {
	r, err := NewRestore(from, true, access, quiet)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return r.Load(ctx)
}

func keyFile(t *testing.T, lines ...string) Access {
	path := filepath.Join(t.TempDir(), "key")
	os.WriteFile(path, []byte(strings.Join(lines, "\r\n")+"\r\n"), 0o600)
	return Access{KeyFile: path}
}

func newKey() string {
	identity, _ := age.GenerateX25519Identity()
	return identity.String()
}

func wantError(t *testing.T, err error, wants ...string) {
	t.Helper()
	if err == nil || slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(err.Error(), want) }) {
		t.Errorf("got %v, want %q", err, wants)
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
			files, _ := filepath.Glob(filepath.Join(dir, "*"))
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
		{To: "s3://bucket", Access: Access{Endpoint: "http://id:" + secret + "@127.0.0.1"}},
		{To: "s3://bucket", Access: Access{Endpoint: secret}},
		{To: "/backup", Access: Access{KeyFile: "AGE-SECRET-KEY-" + secret}},
		{To: "/backup", Access: keyFile(t, secret)}, {To: "/backup", Access: keyFile(t, "AGE-SECRET-KEY-1"+secret)}, {To: "/backup", Access: keyFile(t)},
	} {
		c.Every, c.Keep = time.Hour, 1
		if _, err := NewSchedule(c, quiet); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	for _, c := range []Config{{To: "/backup", Every: time.Hour}, {To: "/backup", Keep: 1}} {
		_, err := NewSchedule(c, quiet)
		wantError(t, err, "want at least 1")
	}
}

func TestRecipientIsNoKey(t *testing.T) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	c := Config{To: "/backup", Access: keyFile(t, identity.Recipient().String()), Every: time.Hour, Keep: 1}
	if _, err := NewSchedule(c, quiet); err == nil || !strings.Contains(err.Error(), "this is a recipient") {
		t.Errorf("got %v", err)
	}
}
