package cluster

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/storage"
)

// logBook keeps what nodes log.
type logBook struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBook) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

func (b *logBook) has(message string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Contains(b.text.String(), message)
}

// keepsAside is a disk that does not remove superseded files.
type keepsAside struct{ storage.FS }

func (d keepsAside) RemoveAll(path string) error {
	if strings.Contains(path, "superseded-") {
		return errors.New("busy")
	}
	return d.FS.RemoveAll(path)
}

func TestFailedRemovalsAreNotLoggedAsDone(t *testing.T) {
	synctest.Test(t, testFailedRemovalsAreNotLoggedAsDone)
}

func testFailedRemovalsAreNotLoggedAsDone(t *testing.T) {
	s, book := newReplicaSet(t, 4), &logBook{}
	s.scale(3)
	s.await(3)
	asBefore := s.alter
	s.alter = func(c *Config) {
		asBefore(c)
		c.FS, c.Logger = keepsAside{c.FS}, slog.New(slog.NewTextHandler(book, nil))
	}
	s.scale(4)
	for began := time.Now(); !book.has("superseded files not removed") && time.Since(began) < time.Minute; time.Sleep(time.Second) {
		select {
		case <-s.nodes[3].Done(): // to rejoin
			s.stop(3)
			s.start(3)
		default:
		}
	}
	if book.has("superseded files removed") || !book.has("superseded files not removed") {
		t.Error("the log does not say that the files are still there")
	}
}
