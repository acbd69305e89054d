package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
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
	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
)

var quiet = slog.New(slog.DiscardHandler)

// fakeCluster is one state machine and one log that its nodes share, and the faults of their store.
type fakeCluster struct {
	t  *testing.T
	id string

	mu      sync.Mutex
	machine *fsm.Machine
	log     map[uint64][]byte
	origin  uint64
	leader  string
	term    uint64
	refusal error         // of every write
	delay   time.Duration // of the next write
	config  Config

	onGet    func(err error) error                                                   // replaces the store's error
	onPut    func(ctx context.Context, put func(io.Reader) error, r io.Reader) error // for backups
	onAny    func(name string) error
	requests map[string]int
}

const (
	every    = 10 * time.Minute
	logEvery = 10 * time.Second
	takeOver = 2*maxWatchInterval + claimSlack + 2*time.Second
)

func now() fsm.Millis { return fsm.Millis(time.Now().UnixMilli()) }

// newFakeCluster returns one that keeps three backups.
func newFakeCluster(t *testing.T, id string, m *fsm.Machine) *fakeCluster {
	c := &fakeCluster{t: t, id: id, machine: m, log: map[uint64][]byte{}, leader: "a", term: 1, origin: m.Index() + 1,
		config: Config{Every: every, Keep: 3}, requests: map[string]int{}}
	c.commit(fsm.AppendRegistration(nil, now(), id, 1, 0))
	c.commit(fsm.AppendFormed(nil, now(), id))
	return c
}

func withKey(t *testing.T, id string) *fakeCluster {
	c := newFakeCluster(t, id, fsm.New())
	c.do("SET k v")
	return c
}

// archiving returns a cluster whose first backup is made.
func archiving(t *testing.T, access Access) (c *fakeCluster, s *Schedule, dir string, stop func()) {
	c, dir = withKey(t, "c1"), t.TempDir()
	c.config.LogEvery = logEvery
	s, stop = c.start("a", dir, access)
	time.Sleep(time.Second)
	return c, s, dir, stop
}

func (c *fakeCluster) change(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *fakeCluster) elect(name string) { c.change(func() { c.leader, c.term = name, c.term+1 }) }

func (c *fakeCluster) commit(entry []byte) []fsm.Result {
	index := c.machine.Index() + 1
	c.log[index] = fsm.Stamp(entry, fsm.LatestVersion)
	return c.machine.Apply(index, entry)
}

func (c *fakeCluster) apply(r fsm.Request) (fsm.Reply, uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	index := c.machine.Index() + 1
	section := fsm.Section{Incarnation: c.origin, LowWater: index - 1, Count: 1, Requests: fsm.AppendRequest(nil, index, r)}
	return c.commit(fsm.AppendEntry(nil, now(), index, []fsm.Section{section}))[0].Reply, index
}

// do returns the index of a command.
func (c *fakeCluster) do(format string, args ...any) uint64 {
	reply, index := c.apply(fsm.Request{Calls: []fsm.Call{{Args: bytes.Fields(fmt.Appendf(nil, format, args...))}}})
	if reply.IsError() {
		c.t.Errorf("%s: %s", format, reply)
	}
	return index
}

// work writes once a second.
func (c *fakeCluster) work(d time.Duration) {
	for range d / time.Second {
		c.do("INCR counter")
		time.Sleep(time.Second)
	}
}

func (c *fakeCluster) digest() (digest string) {
	c.change(func() { digest = c.machine.Snapshot().Digest() })
	return digest
}

// clone returns a copy with the same id, as of the machines' snapshots.
func (c *fakeCluster) clone() *fakeCluster {
	other := &fakeCluster{t: c.t, id: c.id, machine: fsm.New(), log: map[uint64][]byte{}, leader: "a", term: 1, origin: c.origin,
		config: c.config, requests: map[string]int{}}
	var state bytes.Buffer
	c.change(func() { c.machine.Snapshot().WriteTo(&state); maps.Copy(other.log, c.log) })
	other.machine.Restore(&state)
	return other
}

type fakeNode struct {
	*fakeCluster
	name string
}

func (n fakeNode) Membership() status.Status { return status.Status{ClusterID: n.id} }

func (n fakeNode) LeaderTerm() (term uint64) {
	n.change(func() {
		if n.leader == n.name {
			term = n.term
		}
	})
	return term
}

func (n fakeNode) Setting(name string) (string, bool) { return n.machine.Setting(name) }

func (n fakeNode) Read(context.Context, []fsm.Call, int) ([]fsm.Reply, error) { return nil, nil }

func (n fakeNode) Write(_ context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	var refusal error
	var delay time.Duration
	n.change(func() {
		refusal = n.refusal
		delay, n.delay = n.delay, 0
	})
	time.Sleep(delay)
	if refusal != nil {
		return nil, refusal
	}
	reply, _ := n.apply(group[0])
	return []fsm.Reply{reply}, nil
}

func (n fakeNode) Snapshot(context.Context) (s *fsm.Snapshot, _ error) {
	n.change(func() { s = n.machine.Snapshot() })
	return s, nil
}

func (n fakeNode) Applied() (index, snapshot uint64) { return n.machine.Index(), 0 }

func (n fakeNode) Entry(index uint64) (entry []byte, err error) {
	if n.change(func() { entry = n.log[index] }); entry == nil {
		err = errors.New("compacted")
	}
	return entry, err
}

func (n fakeNode) Flushes(after uint64) []fsm.Flush { return n.machine.Flushes(after) }

func (n fakeNode) KeepLog(func() uint64) {}

type faultyStore struct {
	store.Store
	c *fakeCluster
}

func (s faultyStore) request(verb, name string) error {
	var onAny func(string) error
	if s.c.change(func() { onAny = s.c.onAny; s.c.requests[verb]++ }); onAny != nil {
		return onAny(verb + " " + name)
	}
	return nil
}

func (s faultyStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := s.request("put", name); err != nil {
		return err
	}
	s.c.mu.Lock()
	onPut := s.c.onPut
	s.c.mu.Unlock()
	if onPut == nil || !backupFileName.MatchString(name) {
		return s.Store.Put(ctx, name, r, size)
	}
	return onPut(ctx, func(r io.Reader) error { return s.Store.Put(ctx, name, r, size) }, r)
}

func (s faultyStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := s.request("get", name); err != nil {
		return nil, err
	}
	file, err := s.Store.Get(ctx, name)
	if err != nil && s.c.onGet != nil {
		err = s.c.onGet(err)
	}
	return file, err
}

func (s faultyStore) List(ctx context.Context, folder, after string) ([]string, error) {
	if err := s.request("list", folder); err != nil {
		return nil, err
	}
	return s.Store.List(ctx, folder, after)
}

func (s faultyStore) Remove(ctx context.Context, name string) error {
	if err := s.request("remove", name); err != nil {
		return err
	}
	return s.Store.Remove(ctx, name)
}

// refuse makes the store fail the requests that begin with a text, such as "put log/". "" fails all, and "never" none.
func (c *fakeCluster) refuse(prefix string) {
	c.change(func() {
		c.onAny = func(request string) error {
			if strings.HasPrefix(request, prefix) {
				return errors.New("refused")
			}
			return nil
		}
	})
}

// start runs a node's schedule.
func (c *fakeCluster) start(name, dir string, access Access) (s *Schedule, stop func()) {
	config := c.config
	directory, _ := store.Open(dir, store.S3{})
	config.To, config.Access, config.Store = dir, access, faultyStore{directory, c}
	s, err := NewSchedule(config, quiet)
	if err != nil {
		c.t.Fatal(err)
	}
	stop = s.Start(fakeNode{c, name})
	c.t.Cleanup(stop)
	return s, stop
}

// wantFiles compares the top of a directory with a list of NUMBER:KEYS, the oldest first.
func wantFiles(t *testing.T, dir, want string) {
	t.Helper()
	synctest.Wait()
	files, _ := os.ReadDir(dir)
	var names []string
	for _, file := range files {
		if e, ok := parseName(file.Name()); ok {
			names = append(names, fmt.Sprintf("%d:%d", e.number, e.keys))
		} else if !file.IsDir() {
			names = append(names, file.Name())
		}
	}
	if got := strings.Join(names, " "); got != want {
		t.Fatalf("the directory has %q, want %q", got, want)
	}
}

func glob(dir, pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, pattern))
	return files
}

// load gives a restore a minute.
func load(t *testing.T, from string, access Access) (*fsm.Machine, error) {
	return loadUntil(t, from, "", access)
}

func loadUntil(t *testing.T, from string, until any, access Access) (*fsm.Machine, error) {
	point, err := ParsePoint(fmt.Sprint(until))
	if err != nil {
		t.Fatal(err)
	}
	r, err := NewRestore(from, point, access, quiet)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return r.Seed(ctx, true)
}

func wantState(t *testing.T, from string, until any, access Access, digest string) *fsm.Machine {
	t.Helper()
	m, err := loadUntil(t, from, until, access)
	if err != nil || m.Snapshot().Digest() != digest {
		t.Fatalf("the restore until %q has another state: %v", fmt.Sprint(until), err)
	}
	return m
}

func keyFile(t *testing.T, lines ...string) Access {
	path := filepath.Join(t.TempDir(), "key")
	os.WriteFile(path, []byte(strings.Join(lines, "\r\n")+"\r\n"), 0o600)
	return Access{KeyFile: path}
}

func newKey() string {
	identity, _ := age.GenerateHybridIdentity()
	return identity.String()
}

func wantError(t *testing.T, err error, wants ...string) {
	t.Helper()
	wantText(t, fmt.Sprint(err), wants...)
}

func wantText(t *testing.T, got string, wants ...string) {
	t.Helper()
	if slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(got, want) }) {
		t.Errorf("got %q, want %q", got, wants)
	}
}
