package storage

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// A log with direct writes has the same bytes as any other: for its own reads at once, and for others after a sync.
func TestDirectWrites(t *testing.T) {
	const size = 4*maxDirectBytes + 100
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "segment")
	check(SystemFS{}.Reserve(path, size))
	open := func() File {
		f, err := SystemFS{}.Open(path, os.O_RDWR|logWrites)
		check(err)
		if plain, ok := f.(systemFile); ok {
			t.Log("this file system gets no direct writes: the same blocks go through the page cache")
			second, err := os.OpenFile(path, os.O_WRONLY, 0)
			check(err)
			return newDirectFile(plain, second, size)
		}
		return f
	}
	source := rand.NewChaCha8([32]byte{})
	dice, f := rand.New(source), open()
	var want []byte
	for step := 0; len(want) < size+100_000; step++ { // the last writes make the file longer
		length := []int{1 + dice.IntN(200), 1 + dice.IntN(100_000), blockBytes - len(want)%blockBytes}[dice.IntN(3)]
		if step%50 == 10 { // about the longest direct write
			length = maxDirectBytes - len(want)%blockBytes + step/50%2
		}
		data, at := make([]byte, length), int64(len(want))
		for range 1 + dice.IntN(5)/4 { // after an error, the log writes to the same place again
			source.Read(data)
			_, err := f.WriteAt(data, at)
			check(err)
		}
		want = append(want, data...)
		switch dice.IntN(5) {
		case 0:
			got := make([]byte, length)
			if _, err := f.ReadAt(got, at); err != nil || !bytes.Equal(got, data) {
				t.Fatalf("step %d: read other bytes than were written, %v", step, err)
			}
			continue
		case 1:
			continue
		case 2:
			check(f.Close())
			f = open()
		default:
			check(f.Datasync())
		}
		got, err := os.ReadFile(path)
		check(err)
		if rest, ok := bytes.CutPrefix(got, want); !ok || bytes.Count(rest, []byte{0}) != len(rest) || len(got) != max(size, len(want)) {
			t.Fatalf("step %d: the file of %d bytes does not have the %d that were written, and zeros behind them", step, len(got), len(want))
		}
	}
	check(f.Close())
	if _, err := f.WriteAt([]byte("late"), 0); err == nil { // another file may have its buffer by now
		t.Error("a closed file takes a write")
	}
}

// A disk that refuses writes can still be read. A read does not repeat a write whose sync has failed.
func TestReadAfterFailedDirectWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(path, bytes.Repeat([]byte("old"), blockBytes), 0o600); err != nil {
		t.Fatal(err)
	}
	readOnly, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	f, got := newDirectFile(systemFile{readOnly}, readOnly, blockBytes), make([]byte, 6)
	f.WriteAt([]byte("new"), 3)
	f.ReadAt(got, 0) // it must not take the error away from the sync
	if f.Datasync() == nil {
		t.Error("the sync reports no error")
	}
	if _, err := f.ReadAt(got, 0); err != nil || string(got) != "oldold" {
		t.Errorf("got %q, %v", got, err)
	}
}
