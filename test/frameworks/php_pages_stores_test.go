//go:build long

package frameworks

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// sessionStore shows where a handler keeps the sessions of generated pages.
type sessionStore interface {
	clear()

	// takeStock returns the sessions by their ids. It also returns and deletes the locks that pages have left.
	takeStock() map[string]string

	// watchWaits begins a time in which only one page runs, and hasWaiter reports whether that page waits for a lock.
	watchWaits()
	hasWaiter() bool
}

// sessionFiles is the directory of PHP's file handler.
type sessionFiles struct {
	t   *testing.T
	dir string
}

func (s sessionFiles) paths() []string {
	paths, err := filepath.Glob(filepath.Join(s.dir, "sess_*"))
	must(s.t, err)
	return paths
}

func (s sessionFiles) clear() {
	for _, path := range s.paths() {
		must(s.t, os.Remove(path))
	}
}

func (s sessionFiles) takeStock() map[string]string {
	sessions := map[string]string{}
	for _, path := range s.paths() {
		data, err := os.ReadFile(path)
		must(s.t, err)
		sessions[strings.TrimPrefix(filepath.Base(path), "sess_")] = string(data)
	}
	return sessions
}

func (sessionFiles) watchWaits() {}

// hasWaiter looks for a line such as "1: -> FLOCK ADVISORY WRITE 22937 fe:00:9977969 0 EOF", which ends in an inode's number.
func (s sessionFiles) hasWaiter() bool {
	locks, err := os.ReadFile("/proc/locks")
	must(s.t, err)
	for _, path := range s.paths() {
		var file syscall.Stat_t
		if syscall.Stat(path, &file) != nil {
			continue // the page has deleted it
		}
		for line := range strings.Lines(string(locks)) {
			if strings.Contains(line, "->") && strings.Contains(line, fmt.Sprintf(":%d ", file.Ino)) {
				return true
			}
		}
	}
	return false
}

// sessionKeys is a store behind a relay that notices when a page asks for the same lock twice in a row.
type sessionKeys struct {
	t        *testing.T
	store    *harness.Node
	port     string       // of the relay
	lastLock atomic.Value // the key that was last asked for since an unlock
	isRetry  atomic.Bool
}

func newSessionKeys(t *testing.T, store *harness.Node) *sessionKeys {
	s := &sessionKeys{t: t, store: store}
	dial := func() (net.Conn, error) { return net.Dial("tcp", store.Addr) }
	addr := relay(t, dial, func(command []string) []string {
		switch command[0] {
		case "SET":
			s.isRetry.Store(s.lastLock.Swap(command[1]) == command[1])
		case "EVALSHA":
			s.watchWaits()
		}
		return command
	})
	_, s.port, _ = strings.Cut(addr, ":")
	return s
}

func (s *sessionKeys) clear() { suite.MustDo(s.t, s.store, "FLUSHALL") }

func (s *sessionKeys) takeStock() map[string]string {
	sessions := map[string]string{}
	for _, key := range suite.MustDo(s.t, s.store, "KEYS", "*").([]any) {
		id := strings.TrimPrefix(key.(string), "PHPREDIS_SESSION:")
		sessions[id] = suite.MustDo(s.t, s.store, "GET", key.(string)).(string)
		if strings.HasSuffix(id, "_LOCK") {
			sessions[id] = "a lock"
			suite.MustDo(s.t, s.store, "DEL", key.(string))
		}
	}
	return sessions
}

func (s *sessionKeys) watchWaits() {
	s.lastLock.Store("")
	s.isRetry.Store(false)
}

func (s *sessionKeys) hasWaiter() bool { return s.isRetry.Load() }

// storingNoEmpty hides a handler's empty sessions, which only strict mode can tell from missing ones.
func storingNoEmpty(h phpHandler) phpHandler {
	h.sessionStore = nonEmpty{h.sessionStore}
	return h
}

type nonEmpty struct{ sessionStore }

func (s nonEmpty) takeStock() map[string]string {
	sessions := s.sessionStore.takeStock()
	maps.DeleteFunc(sessions, func(_, data string) bool { return data == "" })
	return sessions
}

// awaitingLocks gives the store time to delete the locks of killed pages.
func awaitingLocks(h phpHandler) phpHandler {
	h.sessionStore = unlockedKeys{h.sessionStore.(*sessionKeys)}
	return h
}

type unlockedKeys struct{ *sessionKeys }

func (s unlockedKeys) takeStock() map[string]string {
	wait.Until(s.t, "the end of all locks", func() bool { return len(suite.MustDo(s.t, s.store, "KEYS", "*_LOCK").([]any)) == 0 })
	return s.sessionKeys.takeStock()
}
