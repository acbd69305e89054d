package bugreport

import (
	"cmp"
	"io"
	"slices"
	"sync"

	"holdfast/internal/audit"
)

const maxLogBytes = 1 << 20

// Log keeps a node's latest log lines of level Info and above, without what must not be in a bug report. When it is full,
// it drops the oldest line of the kind that takes the most room, so a flood displaces only itself. Its zero value is ready
// for use.
type Log struct {
	mu     sync.Mutex
	shares map[lineKind]*share
	bytes  int    // total length of the lines, at most maxLogBytes
	added  uint64 // how many lines there have been
}

// lineKind is the statement that has logged a line, and for an audit line also its kind.
type lineKind struct {
	pc    uintptr
	audit audit.Kind
}

// share has the kept lines of one kind.
type share struct {
	lines []keptLine // oldest first
	bytes int
}

type keptLine struct {
	number uint64
	text   []byte // a JSON object
}

func (l *Log) add(kind lineKind, text []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shares == nil {
		l.shares = map[lineKind]*share{}
	}
	if l.shares[kind] == nil {
		l.shares[kind] = &share{}
	}
	own := l.shares[kind]
	l.added++
	own.lines = append(own.lines, keptLine{l.added, text})
	own.bytes += len(text)
	l.bytes += len(text)
	for l.bytes > maxLogBytes {
		l.bytes -= l.largest().dropOldest()
	}
}

func (l *Log) largest() (largest *share) {
	for _, s := range l.shares {
		if largest == nil || s.bytes > largest.bytes {
			largest = s
		}
	}
	return largest
}

// dropOldest returns the length of the dropped line.
func (s *share) dropOldest() int {
	bytes := len(s.lines[0].text)
	s.lines[0] = keptLine{}
	s.lines = s.lines[1:]
	s.bytes -= bytes
	return bytes
}

// write writes the kept lines in the order in which they were logged.
func (l *Log) write(w io.Writer) error {
	lines := l.kept()
	slices.SortFunc(lines, func(a, b keptLine) int { return cmp.Compare(a.number, b.number) })
	for _, line := range lines {
		if _, err := w.Write(line.text); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) kept() (lines []keptLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.shares {
		lines = append(lines, s.lines...)
	}
	return lines
}
