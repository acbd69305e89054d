package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// damaged is a cluster of one node that has stopped. Its log has many batches.
type damaged struct {
	*testCluster
	segment string // the newest file of its log
	data    []byte // the content of segment
	end     int    // where the last batch ends
}

const damagedKeys = 40

// The format of a segment: see storage/log_segments.go.
const (
	segmentHeader = 32
	frameAlign    = 8
	commitFrame   = 3
)

// newDamaged writes the keys k0 to k39, and takes a snapshot after some of them. Each snapshot
// leaves trailing entries in the log.
func newDamaged(t *testing.T, trailing uint64, snapshots ...int) damaged {
	t.Helper()
	c := newCluster(t, 1, func(config *Config) { config.TrailingLogs = trailing })
	for k := range damagedKeys {
		c.write(0, fmt.Sprintf("SET k%d value-%d", k, k))
		for _, s := range snapshots {
			if s == k {
				if err := c.nodes[0].Save(context.Background()); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	c.stop(0)
	d := damaged{testCluster: c}
	segments, _ := filepath.Glob(filepath.Join(c.config(0).Dir, "raft/wal/*.wal"))
	d.segment = segments[len(segments)-1]
	var err error
	if d.data, err = os.ReadFile(d.segment); err != nil {
		t.Fatal(err)
	}
	d.end = (len(bytes.TrimRight(d.data, "\x00")) + frameAlign - 1) / frameAlign * frameAlign
	return d
}

// with returns the same node, stopped, after a change to the segment.
func (d damaged) with(t *testing.T, change func(d damaged, data []byte) []byte) damaged {
	t.Helper()
	d.t = t
	d.stop(0)
	if err := os.WriteFile(d.segment, change(d, slices.Clone(d.data)), 0o600); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d damaged) change(path string, change func([]byte) []byte) {
	d.t.Helper()
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(data), 0o600)
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// offset returns where the value of a key is in the segment.
func (d damaged) offset(key int) int {
	return bytes.Index(d.data, fmt.Appendf(nil, "value-%d", key))
}

// frame returns where the frame of a key's entry begins.
func (d damaged) frame(key int) int {
	at, offset := segmentHeader, d.offset(key)
	for next := at; next <= offset; {
		at = next
		next += frameAlign
		if d.data[at] != commitFrame {
			next += (int(binary.LittleEndian.Uint32(d.data[at+4:])) + frameAlign - 1) / frameAlign * frameAlign
		}
	}
	return at
}

// endsWith reports whether only a commit frame follows the entry of a key.
func (d damaged) endsWith(key int) bool {
	at := d.frame(key)
	size := (int(binary.LittleEndian.Uint32(d.data[at+4:])) + frameAlign - 1) / frameAlign * frameAlign
	return at+frameAlign+size+frameAlign == d.end
}

// wantKeys starts the node. It must have all keys before k<missing>, and none from there on.
func (d damaged) wantKeys(missing int) {
	d.t.Helper()
	d.start(0)
	d.ready()
	for k := range damagedKeys {
		want := string(fsm.BulkString(fmt.Sprintf("value-%d", k)))
		if k >= missing {
			want = string(fsm.Nil)
		}
		if got := d.read(0, fmt.Sprintf("GET k%d", k)); got != want {
			d.t.Errorf("k%d: got %q, want %q", k, got, want)
		}
	}
}

// wantRefused starts the node. It must refuse, with an error that has these words.
func (d damaged) wantRefused(words ...string) {
	d.t.Helper()
	n, err := Open(context.Background(), d.config(0))
	if err == nil {
		n.Close()
		d.t.Fatalf("the node starts; want a refusal with %q", words)
	}
	for _, word := range append(words, "First check that a majority", "Do not put back an older copy") {
		if !strings.Contains(err.Error(), word) {
			d.t.Errorf("got %v, want %q in it", err, word)
		}
	}
}

// What an interrupted write leaves of the last batch is cut off.
func TestTornLog(t *testing.T) {
	t.Parallel()
	const last = damagedKeys - 1
	whole := newDamaged(t, 0)
	for tries := 1; !whole.endsWith(last); tries++ { // an entry of the leader's own may follow the last write
		if tries == 20 {
			t.Fatal("the log never ends with the last write")
		}
		whole = newDamaged(t, 0)
	}
	for name, tear := range map[string]func(d damaged, data []byte) []byte{
		"a payload that was not written": func(d damaged, data []byte) []byte {
			clear(data[d.offset(last) : d.offset(last)+4])
			return data
		},
		"a frame that was not written": func(d damaged, data []byte) []byte {
			clear(data[d.frame(last) : d.frame(last)+frameAlign])
			return data
		},
		"no commit frame": func(d damaged, data []byte) []byte {
			clear(data[d.end-frameAlign : d.end])
			return data
		},
		"a wrong checksum": func(d damaged, data []byte) []byte {
			data[d.end-1]++
			return data
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := whole.with(t, tear)
			d.wantKeys(last)
			d.write(0, "SET after the-tear")
			d.stop(0)
			d.wantKeys(last) // after another start: the cut was durable, and the log continues after it
			if got := d.read(0, "GET after"); got != string(fsm.BulkString("the-tear")) {
				t.Errorf("after: %q", got)
			}
		})
	}
}

// A node refuses a log that is damaged before its end. It does not start with fewer or other
// entries.
func TestDamagedLog(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel()
	const k = damagedKeys / 2
	whole := newDamaged(t, 0)
	for name, damage := range map[string]func(d damaged, data []byte) []byte{
		"a byte of a value":      func(d damaged, data []byte) []byte { data[d.offset(k)] ^= 1; return data },
		"zeros for a frame":      func(d damaged, data []byte) []byte { clear(data[d.frame(k):][:frameAlign]); return data },
		"a length":               func(d damaged, data []byte) []byte { data[d.frame(k)+6] = 0xff; return data },
		"rubbish for the header": func(d damaged, data []byte) []byte { copy(data, "rubbish"); return data },
		"zeros for a page":       func(d damaged, data []byte) []byte { clear(data[:d.frame(k)]); return data },
		"a byte of the last entry but one": func(d damaged, data []byte) []byte {
			data[d.offset(damagedKeys-2)] ^= 1
			return data
		},
		"cut off in the middle": func(d damaged, data []byte) []byte { return data[:d.frame(k)] },
		"cut off to nothing":    func(d damaged, data []byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			d := whole.with(t, damage)
			d.wantRefused(d.segment, "at offset")
		})
	}
}

// A node also refuses damage in a full segment.
func TestDamagedFullSegment(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil)
	value := strings.Repeat("v", 1<<20)
	for k := range 20 {
		c.write(0, fmt.Sprintf("SET k%d %d%s", k, k, value))
	}
	c.stop(0)
	segments, _ := filepath.Glob(filepath.Join(c.config(0).Dir, "raft/wal/*.wal"))
	if len(segments) < 2 {
		t.Fatalf("only %v", segments)
	}
	d := damaged{testCluster: c, segment: segments[0]}
	d.change(d.segment, func(data []byte) []byte { data[5<<20] ^= 1; return data })
	d.wantRefused(d.segment, "at offset")
	d.change(d.segment, func(data []byte) []byte { data[5<<20] ^= 1; return data[:6<<20] })
	d.wantRefused(d.segment, "at offset")
	if err := os.Remove(d.segment); err != nil {
		t.Fatal(err)
	}
	d.wantRefused(d.segment, "is missing")
}

// A node refuses a damaged snapshot, unless the log or a newer snapshot has everything in it.
func TestDamagedSnapshot(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel()
	state := func(d damaged, i int) string {
		files, _ := filepath.Glob(filepath.Join(d.config(0).Dir, "raft/snapshots/*/state.bin"))
		return files[i]
	}
	flip := func(data []byte) []byte { data[len(data)/2] ^= 1; return data }

	t.Run("the log does not have its entries", func(t *testing.T) {
		d := newDamaged(t, 5, 10, 30)
		d.change(state(d, 1), flip)
		d.wantRefused(state(d, 1), "damaged", "offset")
		d.change(state(d, 1), func(data []byte) []byte { return data[:len(data)/2] })
		d.wantRefused(state(d, 1), "truncated at offset")
		meta := filepath.Join(filepath.Dir(state(d, 1)), "meta.json")
		d.change(meta, func(data []byte) []byte { return data[:len(data)/2] })
		d.wantRefused(meta, "damaged")
	})
	t.Run("the log has its entries", func(t *testing.T) {
		d := newDamaged(t, 100, 10, 30)
		d.change(state(d, 0), flip)
		d.change(state(d, 1), flip)
		d.wantKeys(damagedKeys)
	})
	t.Run("the list of members is damaged", func(t *testing.T) {
		d := newDamaged(t, 5, 10, 30)
		meta := filepath.Join(filepath.Dir(state(d, 1)), "meta.json")
		d.change(meta, func(data []byte) []byte { return bytes.Replace(data, []byte(`"ID":"n1"`), []byte(`"ID":"n3"`), 1) })
		d.wantRefused(meta, "damaged")
	})
	t.Run("the list of members is damaged in the newer one of two with the same last entry", func(t *testing.T) {
		d := newDamaged(t, 5, 30, 30) // raft starts from the newer one
		meta := filepath.Join(filepath.Dir(state(d, 1)), "meta.json")
		d.change(meta, func(data []byte) []byte { return bytes.Replace(data, []byte(`"ID":"n1"`), []byte(`"ID":"n3"`), 1) })
		d.wantKeys(damagedKeys)
	})
	t.Run("its checksum is missing", func(t *testing.T) {
		d := newDamaged(t, 5, 10, 30)
		sum := filepath.Join(filepath.Dir(state(d, 1)), "meta.sum")
		if err := os.Remove(sum); err != nil {
			t.Fatal(err)
		}
		d.wantRefused(sum, "is missing")
	})
	t.Run("an older one claims to be the newest", func(t *testing.T) {
		for _, field := range []string{`"Term":`, `"Index":`} {
			d := newDamaged(t, 5, 10, 30)
			meta := filepath.Join(filepath.Dir(state(d, 0)), "meta.json")
			d.change(meta, func(data []byte) []byte { return bytes.Replace(data, []byte(field), []byte(field+"9"), 1) })
			d.wantKeys(damagedKeys)
			if _, err := os.Stat(meta); err == nil {
				t.Errorf("%s is still there", meta)
			}
		}
	})
	t.Run("the state of an older one is damaged", func(t *testing.T) {
		d := newDamaged(t, 5, 10, 30)
		d.change(state(d, 0), flip)
		d.wantKeys(damagedKeys)
	})
}

// unreadableDisk simulates damage to the newest snapshot after it was checked at the start.
type unreadableDisk struct {
	storage.SystemFS
	damage func(path string)
	opened *atomic.Int32
}

func (d unreadableDisk) Open(path string, flag int) (storage.File, error) {
	if filepath.Base(path) == "state.bin" && d.opened.Add(1) == 2 {
		d.damage(path)
	}
	return d.SystemFS.Open(path, flag)
}

// Raft starts from the newest snapshot or not at all: the log does not continue from an older one.
func TestNoOlderSnapshot(t *testing.T) {
	d := newDamaged(t, 5, 10, 30)
	config := d.config(0)
	config.FS = unreadableDisk{opened: new(atomic.Int32), damage: func(path string) {
		d.change(path, func(data []byte) []byte { data[len(data)-1] ^= 1; return data })
	}}
	n, err := Open(context.Background(), config)
	if err == nil {
		n.Close()
		t.Fatal("the node starts")
	}
	if want := "start from " + config.Dir; !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

// An older snapshot is damaged while the node runs, and claims to be the newest. It is not used.
func TestOlderSnapshotDamaged(t *testing.T) {
	c := newCluster(t, 1, nil)
	for k := range 2 {
		c.write(0, fmt.Sprintf("SET k%d value", k))
		if err := c.nodes[0].Save(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob(filepath.Join(c.config(0).Dir, "raft/snapshots/*/meta.json"))
	d := damaged{testCluster: c}
	d.change(files[0], func(data []byte) []byte { return bytes.Replace(data, []byte(`"Term":`), []byte(`"Term":9`), 1) })
	for range 2 {
		if meta, _ := c.snapshot(0); filepath.Dir(files[0]) == filepath.Join(c.config(0).Dir, "raft/snapshots", meta.ID) {
			t.Errorf("%s is taken for the newest", meta.ID)
		}
		c.write(0, "SET k value")
	}
}

// A snapshot that is damaged while the leader runs is not sent to a follower. The leader takes
// another one.
func TestSnapshotDamagedBeforeItIsSent(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	t.Parallel()
	for _, damage := range []struct{ file, old, new string }{
		{"meta.json", `"ID":"n2"`, `"ID":"n7"`},
		{"state.bin", "value-1", "value-3"},
	} {
		t.Run(damage.file, func(t *testing.T) {
			c := newCluster(t, 3, forgetful)
			c.lead(0)
			const lead, behind = 0, 1
			c.stop(behind)
			for k := range damagedKeys {
				c.write(lead, fmt.Sprintf("SET k%d value-%d", k, k))
			}
			c.fillSegments(lead)
			if err := c.nodes[lead].Save(context.Background()); err != nil {
				t.Fatal(err)
			}
			files, _ := filepath.Glob(filepath.Join(c.config(lead).Dir, "raft/snapshots/*", damage.file))
			d := damaged{testCluster: c}
			d.change(files[len(files)-1], func(data []byte) []byte {
				changed := bytes.Replace(data, []byte(damage.old), []byte(damage.new), 1)
				if bytes.Equal(changed, data) {
					t.Fatalf("no %s in %s", damage.old, damage.file)
				}
				return changed
			})
			c.start(behind)
			c.eventually(c.nodes[behind].Ready)
			c.same()
		})
	}
}

// A node refuses a damaged file with term and vote.
func TestDamagedVote(t *testing.T) {
	c := newCluster(t, 1, nil)
	for k := range damagedKeys {
		c.write(0, fmt.Sprintf("SET k%d value-%d", k, k))
	}
	d := damaged{testCluster: c}
	d.stop(0)
	whole := c.dir
	for _, change := range []func([]byte) []byte{
		func(data []byte) []byte { clear(data[:8<<10]); return data },
		func(data []byte) []byte { return data[:10000] },
		flipAfter("CurrentTerm"),
		flipAfter("LastVoteTerm"),
		flipAfter("LastVoteCand"),
		flipAfter("holdfast-cluster"),
		flipAfter("CurrentTer"), // the key itself
		flipAfter("LastVoteCan"),
	} {
		c.dir = t.TempDir() // Bolt does not close a file after a panic
		if err := os.CopyFS(c.dir, os.DirFS(whole)); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(c.config(0).Dir, "raft/stable.db")
		d.change(file, change)
		d.wantRefused(file, "is damaged")
	}
	c.dir = whole
	d.wantKeys(damagedKeys)
}

// flipAfter flips a bit after each place where a word is: in Bolt a value follows its key.
func flipAfter(word string) func([]byte) []byte {
	return func(data []byte) []byte {
		for at := 0; ; at += len(word) {
			next := bytes.Index(data[at:], []byte(word))
			if next < 0 {
				return data
			}
			at += next
			data[at+len(word)] ^= 1
		}
	}
}

// A node that has lost its log does not start like a new one.
func TestLostLog(t *testing.T) {
	for _, files := range []string{"raft/wal", "raft/wal/segments.db"} {
		t.Run(filepath.Base(files), func(t *testing.T) {
			c := newCluster(t, 1, nil)
			c.write(0, "SET k v")
			c.stop(0)
			if err := os.RemoveAll(filepath.Join(c.config(0).Dir, files)); err != nil {
				t.Fatal(err)
			}
			damaged{testCluster: c}.wantRefused(c.config(0).Dir, "has lost its content")
		})
	}
}
