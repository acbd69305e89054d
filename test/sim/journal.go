package sim

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

// journal has the last lines that nodes have logged, and the faults between them. It also checks
// that each term has only one leader.
type journal struct {
	start time.Time
	find  func(format string, args ...any)

	mayRejoin     func(node string) bool
	latestVersion atomic.Bool // the cluster has committed it
	mayFork       atomic.Bool // old copies may hold a term again
	unrecorded    atomic.Bool // a leader has made a backup that the cluster could not record

	mu        sync.Mutex
	lines     []string
	terms     map[string]string // term -> its leader
	installed time.Time         // when a node last installed a snapshot

	// snapshotFailovers counts the failovers of agents from a node that may have skipped their subscribers' messages with a snapshot.
	snapshotFailovers atomic.Int64
}

const journalLines = 3000

func newJournal(find func(format string, args ...any), mayRejoin func(node string) bool) *journal {
	return &journal{start: time.Now(), find: find, mayRejoin: mayRejoin, terms: map[string]string{}}
}

func (j *journal) add(who, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.lines) == 2*journalLines {
		j.lines = append(j.lines[:0], j.lines[journalLines:]...)
	}
	j.lines = append(j.lines, fmt.Sprintf("%12.6f %s %s", time.Since(j.start).Seconds(), who, text))
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.lines[max(0, len(j.lines)-journalLines):], "\n")
}

// failovers returns how often leadership has moved.
func (j *journal) failovers() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return max(0, len(j.terms)-1)
}

// lead notes the leader of a term.
func (j *journal) lead(term, leader string) {
	j.mu.Lock()
	before, known := j.terms[term]
	j.terms[term] = leader
	j.mu.Unlock()
	if known && before != leader && !j.mayFork.Load() {
		j.find("%s and %s lead in term %s", before, leader, term)
	}
}

func (j *journal) noteSnapshot(node string, index uint64) {
	j.add(node, fmt.Sprint("has installed the snapshot at index ", index))
	j.mu.Lock()
	defer j.mu.Unlock()
	j.installed = time.Now()
}

// noteMissedReplay notes that an agent has left a node that cannot replay messages. A node remembers for a minute that a snapshot has
// made it skip some.
func (j *journal) noteMissedReplay() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if time.Since(j.installed) <= time.Minute {
		j.snapshotFailovers.Add(1)
	}
}

func (j *journal) logger() *slog.Logger { return slog.New(&handler{journal: j}) }

// handler passes on what a node logs.
type handler struct {
	journal *journal
	node    string
}

func (h *handler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (h *handler) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	b.WriteString(r.Message)
	values := map[string]string{}
	r.Attrs(func(a slog.Attr) bool {
		values[a.Key] = a.Value.String()
		fmt.Fprintf(&b, " %s=%s", a.Key, values[a.Key])
		return true
	})
	if r.Message == "leader" && values["leader"] != "" {
		h.journal.lead(values["term"], values["leader"])
	}
	if r.Message == "cluster version committed" && values["version"] == fmt.Sprint(fsm.LatestVersion) {
		h.journal.latestVersion.Store(true)
	}
	if r.Message == "the cluster cannot commit the record of this backup; making it anyway" {
		h.journal.unrecorded.Store(true)
	}
	if r.Message == "disconnecting from node" && strings.Contains(values["reason"], "lacks messages") {
		h.journal.noteMissedReplay()
	}
	h.journal.add(h.node, b.String())
	unexplainedFork := r.Message == "two histories" && !h.journal.mayFork.Load()
	if unexplainedFork || strings.HasPrefix(r.Message, "states differ") || strings.Contains(r.Message, "rejoining as a new node") && !h.journal.mayRejoin(h.node) {
		h.journal.find("%s: %s", h.node, b.String())
	}
	return nil
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "node" {
			return &handler{h.journal, a.Value.String()}
		}
	}
	return h
}

func (h *handler) WithGroup(string) slog.Handler { return h }
