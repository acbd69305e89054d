package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
func newDamaged(site *testCluster, trailing uint64, snapshots ...int) damaged {
	t := site.t
	t.Helper()
	c := site.form(1, func(config *Config) { config.TrailingLogs = trailing })
	for k := range damagedKeys {
		c.write(0, fmt.Sprintf("SET k%d value-%d", k, k))
		for _, s := range snapshots {
			if s == k {
				time.Sleep(time.Millisecond) // the time is in a snapshot's name
				if err := c.nodes[0].Save(context.Background()); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	c.stop(0)
	d := damaged{testCluster: c}
	segments := d.glob(0, "raft/wal/*.wal")
	d.segment = segments[len(segments)-1]
	d.change(d.segment, func(data []byte) []byte { d.data = data; return data })
	d.end = (len(bytes.TrimRight(d.data, "\x00")) + frameAlign - 1) / frameAlign * frameAlign
	return d
}

// change gives a file new content.
func (d damaged) change(path string, change func([]byte) []byte) {
	d.t.Helper()
	read, write := os.ReadFile, func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }
	if d.disk != nil {
		read, write = d.disk.ReadFile, d.disk.WriteFile
	}
	data, err := read(path)
	if err == nil {
		err = write(path, change(data))
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// glob returns the files in the directory of node i that match a pattern. There must be one.
func (d damaged) glob(i int, pattern string) []string {
	d.t.Helper()
	glob := filepath.Glob
	if d.disk != nil {
		glob = d.disk.Glob
	}
	files, err := glob(filepath.Join(d.config(i).Dir, pattern))
	if len(files) == 0 {
		d.t.Fatalf("no file %s: %v", pattern, err)
	}
	return files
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
	const last = damagedKeys - 1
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
		inBubble(t, name, func(t *testing.T) {
			d := newDamaged(newSite(t), 0)
			if !d.endsWith(last) {
				t.Fatal("the log does not end with the last write")
			}
			d.change(d.segment, func(data []byte) []byte { return tear(d, data) })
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
	const k = damagedKeys / 2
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
		inBubble(t, name, func(t *testing.T) {
			d := newDamaged(newSite(t), 0)
			d.change(d.segment, func(data []byte) []byte { return damage(d, data) })
			d.wantRefused(d.segment, "at offset")
		})
	}
}

// A node also refuses damage in a full segment.
func TestDamagedFullSegment(t *testing.T) { synctest.Test(t, testDamagedFullSegment) }

func testDamagedFullSegment(t *testing.T) {
	c := newCluster(t, 1, func(config *Config) { config.SegmentBytes = 16 << 20 })
	value := strings.Repeat("v", 1<<20)
	for k := range 20 {
		c.write(0, fmt.Sprintf("SET k%d %d%s", k, k, value))
	}
	c.stop(0)
	d := damaged{testCluster: c}
	segments := d.glob(0, "raft/wal/*.wal")
	if len(segments) < 2 {
		t.Fatalf("only %v", segments)
	}
	d.segment = segments[0]
	d.change(d.segment, func(data []byte) []byte { data[5<<20] ^= 1; return data })
	d.wantRefused(d.segment, "at offset")
	d.change(d.segment, func(data []byte) []byte { data[5<<20] ^= 1; return data[:6<<20] })
	d.wantRefused(d.segment, "at offset")
	if err := d.disk.Remove(d.segment); err != nil {
		t.Fatal(err)
	}
	d.wantRefused(d.segment, "is missing")
}

// A node refuses a damaged snapshot, unless the log or a newer snapshot has everything in it.
func TestDamagedSnapshot(t *testing.T) {
	state := func(d damaged, i int) string { return d.glob(0, "raft/snapshots/*/state.bin")[i] }
	flip := func(data []byte) []byte { data[len(data)/2] ^= 1; return data }

	inBubble(t, "the log does not have its entries", func(t *testing.T) {
		d := newDamaged(newSite(t).onSystemDisk(), 5, 10, 30)
		d.change(state(d, 1), flip)
		d.wantRefused(state(d, 1), "damaged", "offset")
		d.change(state(d, 1), func(data []byte) []byte { return data[:len(data)/2] })
		d.wantRefused(state(d, 1), "truncated at offset")
		meta := filepath.Join(filepath.Dir(state(d, 1)), "meta.json")
		d.change(meta, func(data []byte) []byte { return data[:len(data)/2] })
		d.wantRefused(meta, "damaged")
	})
	inBubble(t, "the log has its entries", func(t *testing.T) {
		d := newDamaged(newSite(t).onSystemDisk(), 100, 10, 30)
		d.change(state(d, 0), flip)
		d.change(state(d, 1), flip)
		d.wantKeys(damagedKeys)
	})
	inBubble(t, "the list of members is damaged", func(t *testing.T) {
		d := newDamaged(newSite(t).onSystemDisk(), 5, 10, 30)
		meta := filepath.Join(filepath.Dir(state(d, 1)), "meta.json")
		d.change(meta, func(data []byte) []byte { return bytes.Replace(data, []byte(`"ID":"n1"`), []byte(`"ID":"n3"`), 1) })
		d.wantRefused(meta, "damaged")
	})
	inBubble(t, "the list of members is damaged in the newer one of two with the same last entry", func(t *testing.T) {
		d := newDamaged(newSite(t).onSystemDisk(), 5, 30, 30) // raft starts from the newer one
		meta := filepath.Join(filepath.Dir(state(d, 1)), "meta.json")
		d.change(meta, func(data []byte) []byte { return bytes.Replace(data, []byte(`"ID":"n1"`), []byte(`"ID":"n3"`), 1) })
		d.wantKeys(damagedKeys)
	})
	inBubble(t, "its checksum is missing", func(t *testing.T) {
		d := newDamaged(newSite(t).onSystemDisk(), 5, 10, 30)
		sum := filepath.Join(filepath.Dir(state(d, 1)), "meta.sum")
		if err := os.Remove(sum); err != nil {
			t.Fatal(err)
		}
		d.wantRefused(sum, "is missing")
	})
	inBubble(t, "an older one claims to be the newest", func(t *testing.T) {
		for _, field := range []string{`"Term":`, `"Index":`} {
			d := newDamaged(newSite(t).onSystemDisk(), 5, 10, 30)
			meta := filepath.Join(filepath.Dir(state(d, 0)), "meta.json")
			d.change(meta, func(data []byte) []byte { return bytes.Replace(data, []byte(field), []byte(field+"9"), 1) })
			d.wantKeys(damagedKeys)
			if _, err := os.Stat(meta); err == nil {
				t.Errorf("%s is still there", meta)
			}
		}
	})
	inBubble(t, "the state of an older one is damaged", func(t *testing.T) {
		d := newDamaged(newSite(t).onSystemDisk(), 5, 10, 30)
		d.change(state(d, 0), flip)
		d.wantKeys(damagedKeys)
	})
}

// unreadableDisk simulates damage to the newest snapshot after it was checked at the start.
type unreadableDisk struct {
	storage.FS
	damage func(path string)
	opened *atomic.Int32
}

func (d unreadableDisk) Open(path string, flag int) (storage.File, error) {
	if filepath.Base(path) == "state.bin" && d.opened.Add(1) == 2 {
		d.damage(path)
	}
	return d.FS.Open(path, flag)
}

// Raft starts from the newest snapshot or not at all: the log does not continue from an older one.
func TestNoOlderSnapshot(t *testing.T) { synctest.Test(t, testNoOlderSnapshot) }

func testNoOlderSnapshot(t *testing.T) {
	d := newDamaged(newSite(t), 5, 10, 30)
	config := d.config(0)
	config.FS = unreadableDisk{FS: config.FS, opened: new(atomic.Int32), damage: func(path string) {
		d.change(path, func(data []byte) []byte { data[len(data)-1] ^= 1; return data })
	}}
	n, err := Open(context.Background(), config)
	if err == nil {
		n.Close()
		t.Fatal("the node starts")
	}
	if want := "load the newest snapshot in " + config.Dir; !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

// An older snapshot is damaged while the node runs, and claims to be the newest. It is not used.
func TestOlderSnapshotDamaged(t *testing.T) { synctest.Test(t, testOlderSnapshotDamaged) }

func testOlderSnapshotDamaged(t *testing.T) {
	c := newSite(t).onSystemDisk().form(1, nil)
	for k := range 2 {
		c.write(0, fmt.Sprintf("SET k%d value", k))
		if err := c.nodes[0].Save(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	d := damaged{testCluster: c}
	files := d.glob(0, "raft/snapshots/*/meta.json")
	d.change(files[0], func(data []byte) []byte { return bytes.Replace(data, []byte(`"Term":`), []byte(`"Term":9`), 1) })
	for range 2 {
		time.Sleep(time.Millisecond) // the time is in a snapshot's name
		if meta, _ := c.snapshot(0); filepath.Dir(files[0]) == filepath.Join(c.config(0).Dir, "raft/snapshots", meta.ID) {
			t.Errorf("%s is taken for the newest", meta.ID)
		}
		c.write(0, "SET k value")
	}
}

// A snapshot that is damaged while the leader runs is not sent to a follower. The leader takes
// another one.
func TestSnapshotDamagedBeforeItIsSent(t *testing.T) {
	for _, damage := range []struct{ file, old, new string }{
		{"meta.json", `"ID":"n2"`, `"ID":"n7"`},
		{"state.bin", "value-1", "value-3"},
	} {
		inBubble(t, damage.file, func(t *testing.T) {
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
			d := damaged{testCluster: c}
			files := d.glob(lead, "raft/snapshots/*/"+damage.file)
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
func TestDamagedVote(t *testing.T) { synctest.Test(t, testDamagedVote) }

func testDamagedVote(t *testing.T) {
	c := newSite(t).onSystemDisk().form(1, nil)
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
		inBubble(t, filepath.Base(files), func(t *testing.T) {
			c := newCluster(t, 1, nil)
			c.write(0, "SET k v")
			c.stop(0)
			if err := c.disk.RemoveAll(filepath.Join(c.config(0).Dir, files)); err != nil {
				t.Fatal(err)
			}
			damaged{testCluster: c}.wantRefused(c.config(0).Dir, "has lost its content")
		})
	}
}
