package proc

import (
	"testing"
	"testing/fstest"
)

// Threads come and go between two calls, and a file may be unreadable.
func TestWakeups(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	tasks := fstest.MapFS{"1/schedstat": file("100 10 1\n"), "2/schedstat": file("9000 900 90\n"), "3/schedstat": file("")}
	since := wakeupsIn(tasks)
	delete(tasks, "2/schedstat")
	tasks["1/schedstat"], tasks["4/schedstat"] = file("300 30 3\n"), file("500 50 5\n")
	if count, run, wait := since(); count != 7 || run != 700 || wait != 70 {
		t.Errorf("got %d, %v and %v", count, run, wait)
	}
	clear(tasks)
	if count, _, _ := since(); count != 0 {
		t.Errorf("got %d without statistics", count)
	}
}
