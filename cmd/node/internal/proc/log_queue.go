package proc

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	maxQueuedBytes = 1 << 20

	// lineWait is the longest that LogQueue.Write waits for its line to be written out. The wait keeps a crash right
	// after the Write from losing the line.
	lineWait = 10 * time.Millisecond
)

// LogQueue is a writer for log lines that a stalled or closed destination cannot block. It queues up to 1 MiB, and drops
// and counts what exceeds that. It is safe for concurrent use.
type LogQueue struct {
	out    io.Writer
	report func(dropped int)

	mu      sync.Mutex
	lines   [][]byte
	bytes   int
	dropped int
	drained chan struct{} // closed when the queue is empty again; nil while it is empty
}

// NewLogQueue returns a queue in front of out. When out accepts lines again after some were dropped, the queue calls
// report with their number. report must write to out directly, not through the queue.
func NewLogQueue(out io.Writer, report func(dropped int)) *LogQueue {
	return &LogQueue{out: out, report: report}
}

// Write queues one line, or drops it if the queue is full, and never fails. Only a line that finds the queue empty
// waits to be written, so a stalled destination delays callers by one lineWait in total.
func (q *LogQueue) Write(line []byte) (int, error) { return q.writeUpTo(maxQueuedBytes, line) }

// Reserved returns a writer to the same queue for the lines that matter most. They have another 1 MiB, which a flood of
// other lines cannot take.
func (q *LogQueue) Reserved() io.Writer { return reservedWriter{q} }

type reservedWriter struct{ queue *LogQueue }

func (w reservedWriter) Write(line []byte) (int, error) {
	return w.queue.writeUpTo(2*maxQueuedBytes, line)
}

func (q *LogQueue) writeUpTo(limit int, line []byte) (int, error) {
	q.mu.Lock()
	if q.bytes > 0 && q.bytes+len(line) > limit {
		q.dropped++
		q.mu.Unlock()
		return len(line), nil
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.bytes += len(line)
	idle := q.drained == nil
	if idle {
		q.drained = make(chan struct{})
		go q.drain()
	}
	q.mu.Unlock()
	if idle {
		q.Flush(lineWait)
	}
	return len(line), nil
}

// Flush waits until the queue is empty, for timeout at most.
func (q *LogQueue) Flush(timeout time.Duration) {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-time.After(timeout):
		}
	}
}

func (q *LogQueue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 {
		lines, dropped := q.lines, q.dropped
		q.lines, q.dropped = nil, 0
		q.mu.Unlock()
		written := 0
		works := false               // whether the last write succeeded
		for _, line := range lines { // write line by line, since a pipe never interleaves short writes of several processes
			_, err := q.out.Write(line)
			works = err == nil
			if !works {
				dropped++
			}
			written += len(line)
		}
		q.mu.Lock()
		q.bytes -= written
		q.dropped += dropped
		if works && q.dropped > 0 {
			dropped, q.dropped = q.dropped, 0
			q.mu.Unlock()
			q.report(dropped)
			q.mu.Lock()
		}
	}
	close(q.drained)
	q.drained = nil
}
