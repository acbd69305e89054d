package proc

import (
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledLogBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		dropped := 0
		q := NewLogQueue(w, func(n int) { dropped += n })
		const lines, kept = 3000, maxQueuedBytes / 1024
		begun := time.Now()
		for range lines {
			io.WriteString(q, strings.Repeat("x", 1023)+"\n")
		}
		q.Flush(time.Second)
		if took := time.Since(begun); took != lineWait+time.Second {
			t.Errorf("logging and flushing took %v", took)
		}
		go func() {
			q.Flush(time.Second)
			io.WriteString(q, "last\n")
			w.Close()
		}()
		text, _ := io.ReadAll(r)
		if got := strings.Count(string(text), "x\n"); got != kept || dropped != lines-kept || !strings.HasSuffix(string(text), "last\n") {
			t.Errorf("%d lines written and %d reported as dropped, want %d and %d, and then the last", got, dropped, kept, lines-kept)
		}
	})
}

type brokenWriter struct{ fixed atomic.Bool }

func (w *brokenWriter) Write(p []byte) (int, error) {
	if !w.fixed.Load() {
		return 0, syscall.EPIPE
	}
	return len(p), nil
}

// A named pipe can get a new reader, and a full disk can get room.
func TestFailedLinesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w brokenWriter
		var reports []int
		q := NewLogQueue(&w, func(n int) { reports = append(reports, n) })
		for i := range 5 {
			w.fixed.Store(i >= 3)
			io.WriteString(q, "line\n")
		}
		if len(reports) != 1 || reports[0] != 3 {
			t.Errorf("reported %v, want [3]", reports)
		}
	})
}
