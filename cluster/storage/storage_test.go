package storage

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// If the log has another entry where the newest snapshot ends, nothing after it was ever committed.
// The log is cleared: the node had stopped before raft could do so.
func TestLogOfAnotherSnapshot(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		terms   []uint64 // of the entries from 1 on
		dropped bool
	}{
		{"shorter", []uint64{1, 1}, true},
		{"longer, with another entry", []uint64{1, 1, 1, 1, 1}, true},
		{"longer, with the same entry", []uint64{1, 1, 2, 2}, false},
		{"just as long", []uint64{1, 1, 2}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			config := testConfig(t)
			s, err := openStorage(config, true)
			if err != nil {
				t.Fatal(err)
			}
			for i, term := range test.terms {
				if err := s.Log.StoreLog(&raft.Log{Index: uint64(i) + 1, Term: term, Type: raft.LogNoop}); err != nil {
					t.Fatal(err)
				}
			}
			sink, err := s.Snapshots.Create(1, 3, 2, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(sink.Close(), s.Close()); err != nil {
				t.Fatal(err)
			}
			if s, err = openStorage(config, false); err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			want := uint64(len(test.terms))
			if test.dropped {
				want = 0
			}
			if last, err := s.Log.LastIndex(); err != nil || last != want {
				t.Errorf("the log ends at %d, %v, want %d", last, err, want)
			}
		})
	}
}

// openStorage opens the storage of a member of cluster "c". It panics if the log reports a fatal
// error.
func openStorage(config Config, fresh bool) (*Storage, error) {
	health := &Health{Latency: func(string, time.Time) {}}
	s, err := Open(config, "c", fresh, health)
	health.Fatal = func(err error) { panic(err) }
	return s, err
}

// testConfig has a new directory, and logs nothing.
func testConfig(t *testing.T) Config {
	return Config{
		Dir: t.TempDir(), FS: SystemFS{}, SegmentBytes: 64 << 10, SnapshotRetain: 2,
		Logger: slog.New(slog.DiscardHandler), RaftLogger: hclog.NewNullLogger(),
	}
}
