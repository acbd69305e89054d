package resp

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

// Config.SentinelNames and Config.Databases are settings of the cluster that a node brings along. They only ever add to what the
// cluster has, so a node without them takes nothing away. A node replaces only the value that it has read, because another that
// starts at the same moment may have added to it since. Below cluster version 4 the log has no such write, and a node can overwrite
// another's names until that one starts again. IgnoredSettings says so meanwhile.

// startParameters is how far a node has come with storing them.
type startParameters struct {
	stored atomic.Bool
	err    atomic.Pointer[error] // why the cluster refuses them
	known  chan struct{}         // closed when one of these two is set
}

// startRetry is the pause between two attempts to store them.
const startRetry = 100 * time.Millisecond

// startPatience is how many of them fail before the node warns. A new cluster needs a moment to agree on its version.
const startPatience = 5

// storeStartParameters runs until the cluster has the parameters that this node was started with, or the server stops.
func (s *Server) storeStartParameters() {
	known := sync.OnceFunc(func() { close(s.start.known) })
	defer known()
	defer s.start.stored.Store(true)
	defer s.start.err.Store(nil)
	if s.cfg.SentinelNames == "" && s.cfg.Databases <= fsm.Databases {
		return
	}
	for failures := 0; ; {
		done, err := s.raiseParameter()
		if done {
			return
		}
		if err != nil {
			failures++
			if failures >= startPatience {
				s.start.err.Store(&err)
				known()
			}
			if failures == startPatience {
				s.log.Warn("sentinel-names or databases is not in effect yet; retrying", "error", err)
			}
		}
		select {
		case <-s.draining.Done():
			return
		case <-time.After(startRetry):
		}
	}
}

// awaitDatabase waits while a database is about to exist because this node was started with it. A client whose SELECT is refused
// may go on to write into database 0.
func (c *conn) awaitDatabase(db uint8) {
	if int(db) >= c.server.cfg.Databases {
		return
	}
	select {
	case <-c.server.start.known:
	case <-c.ctx.Done():
	case <-time.After(c.server.cfg.CommitTimeout):
	}
}

// IgnoredSettings has a sentence for each parameter that this node was started with and that does not hold: the cluster refuses it,
// or has another value from CONFIG SET or from another node.
func (s *Server) IgnoredSettings() (ignored []string) {
	if err := s.start.err.Load(); err != nil {
		return []string{fmt.Sprintf("--sentinel-names or --databases is not in effect: %v", *err)}
	}
	if !s.start.stored.Load() {
		return nil
	}
	names, _ := s.store.Setting(SentinelNames)
	if missing := s.missingNames(names); len(missing) > 0 {
		ignored = append(ignored, fmt.Sprintf("--sentinel-names is not in effect: the cluster lacks %s until the node's next start",
			strings.Join(missing, ", ")))
	}
	const differs = "--databases %d is not in effect: the cluster has %d, and %s"
	databases, _ := s.store.Setting(fsm.DatabasesSetting)
	switch own, stored := s.cfg.Databases, databaseCount(databases); {
	case own <= fsm.Databases: // the default asks for nothing
	case own > stored:
		ignored = append(ignored, fmt.Sprintf(differs, own, stored, "the node's next start raises that"))
	case own < stored:
		ignored = append(ignored, fmt.Sprintf(differs, own, stored, "only CONFIG SET lowers that"))
	}
	return ignored
}

// raiseParameter stores one that is missing. It is done only when it has found none, because another node may have come first.
func (s *Server) raiseParameter() (done bool, err error) {
	if s.node.Ready() != nil {
		return false, nil
	}
	if err := s.node.Settle(s.background); err != nil {
		return false, err
	}
	name, old, value := s.missingParameter()
	if name == "" {
		return true, nil
	}
	call, _, err := s.parseConfigSet([][]byte{[]byte(name), []byte(value)})
	if err != nil {
		return false, err
	}
	if s.store.Status().Version >= fsm.VersionConfigReplace {
		checked := call[len(call)-1]
		call = [][]byte{[]byte("CONFIG"), []byte("REPLACE"), []byte(name), []byte(old), checked}
	}
	replies, err := s.store.Write(s.background, []fsm.Request{{Calls: []fsm.Call{{Args: call}}}}, s.cfg.GroupBytes)
	if err != nil {
		return false, err
	}
	if replies[0].IsError() {
		return false, replyError(replies[0])
	}
	s.loadSettings()
	if bytes.Equal(replies[0], fsm.OK) {
		s.log.Info("setting stored in the cluster", "name", name, "value", value)
	}
	return false, nil
}

// missingParameter returns a parameter that the cluster has less of than this node was started with, its stored value, and the
// value that it needs.
func (s *Server) missingParameter() (name, old, value string) {
	if names, _ := s.store.Setting(SentinelNames); len(s.missingNames(names)) > 0 {
		return SentinelNames, names, strings.Join(splitNames(names, s.cfg.SentinelNames), ",")
	}
	if databases, _ := s.store.Setting(fsm.DatabasesSetting); databaseCount(databases) < s.cfg.Databases {
		return fsm.DatabasesSetting, databases, strconv.Itoa(s.cfg.Databases)
	}
	return "", "", ""
}

// missingNames returns those of Config.SentinelNames that a value of SentinelNames lacks.
func (s *Server) missingNames(value string) []string {
	stored := splitNames(value)
	return slices.DeleteFunc(splitNames(s.cfg.SentinelNames), func(name string) bool { return slices.Contains(stored, name) })
}

// databaseCount returns the number of databases that a value of fsm.DatabasesSetting stands for.
func databaseCount(value string) int {
	databases, _ := strconv.Atoi(value)
	return max(databases, fsm.Databases)
}
