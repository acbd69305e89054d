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
	"holdfast/internal/ctxtime"
)

// Config.SentinelNames and Config.Databases are the start parameters: cluster-wide settings that a node stores when it
// starts. They only ever add to what the cluster has, so a node without them takes nothing away. A node writes them
// with a compare-and-set, because another node that starts at the same moment may have added to the value since it was
// read. Below cluster version 4 the log has no compare-and-set, so a node can overwrite another's names until that node
// starts again. IgnoredSettings reports the missing names meanwhile.

// startProgress tracks a node's progress in storing some of its settings in the cluster.
type startProgress struct {
	stored atomic.Bool
	err    atomic.Pointer[error] // why the attempts to store the settings keep failing, or nil
	known  chan struct{}         // closed once the outcome is known: either the field stored or the field err has been set
}

// startRetry is the pause between two attempts to store a node's settings in the cluster.
const startRetry = 100 * time.Millisecond

// startWarnAfter is how many attempts to store a node's settings in the cluster may fail before the node warns. A new
// cluster needs a moment to agree on its version.
const startWarnAfter = 5

// pursue calls attempt, whenever the node is ready, until that is done or the server stops. what names the settings for
// the log.
func (s *Server) pursue(p *startProgress, what string, attempt func() (done bool, err error)) {
	known := sync.OnceFunc(func() { close(p.known) })
	defer known()
	for failures := 0; ; {
		var err error
		done := false
		if s.node.Ready() == nil {
			done, err = attempt()
		}
		if done {
			p.err.Store(nil)
			p.stored.Store(true)
			return
		}
		if err != nil {
			failures++
			if failures >= startWarnAfter {
				p.err.Store(&err)
				known()
			}
			if failures == startWarnAfter {
				s.log.Warn("settings are not stored in the cluster yet; retrying", "settings", what, "error", err)
			}
		}
		if !ctxtime.Sleep(s.draining, startRetry) {
			return
		}
	}
}

// commitOwn replicates a command of the server itself. It returns false without an error for a compare-and-set that
// has stored nothing.
func (s *Server) commitOwn(line commandLine) (stored bool, err error) {
	replies, err := s.store.Write(s.draining, []fsm.Request{requestOf(serverCall(line))}, s.cfg.GroupBytes)
	if err != nil {
		return false, err
	}
	s.loadSettings()
	return bytes.Equal(replies[0], fsm.OK), replyError(replies[0])
}

// lineOf returns the command line that consists of words.
func lineOf(words ...string) (line commandLine) {
	for _, word := range words {
		line = append(line, []byte(word))
	}
	return line
}

// storeStartParameters runs until the cluster has the parameters that this node was started with, or the server stops.
func (s *Server) storeStartParameters() {
	if s.cfg.SentinelNames == "" && s.cfg.Databases <= fsm.Databases {
		close(s.start.known)
		return
	}
	s.pursue(&s.start, "sentinel-names and databases", s.raiseParameter)
}

// awaitDatabase waits, for a limited time, while this node is still raising the cluster's number of databases to
// Config.Databases. It returns at once unless db is below that number. Refusing SELECT meanwhile would be harmful,
// because the client might then write into database 0.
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

// IgnoredSettings returns a sentence for each parameter that this node was started with and that is not in effect,
// because the cluster refuses it, or has another value from CONFIG SET or from another node.
func (s *Server) IgnoredSettings() []string {
	return append(s.ignoredFlags(), s.ignoredStartParameters()...)
}

// ignoredStartParameters is the part of IgnoredSettings that concerns Config.SentinelNames and Config.Databases.
func (s *Server) ignoredStartParameters() (ignored []string) {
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
	case own <= fsm.Databases: // a node with the default number of databases asks the cluster for nothing
	case own > stored:
		ignored = append(ignored, fmt.Sprintf(differs, own, stored, "the node's next start raises that"))
	case own < stored:
		ignored = append(ignored, fmt.Sprintf(differs, own, stored, "only CONFIG SET lowers that"))
	}
	return ignored
}

// raiseParameter stores one start parameter that the cluster lacks. done is true only if none was missing, so the
// caller checks again after each write, which may have lost a race with another node.
func (s *Server) raiseParameter() (done bool, err error) {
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
	stored, err := s.commitOwn(call)
	if stored {
		s.log.Info("setting stored in the cluster", "name", name, "value", value)
		s.auditSetting(name)
	}
	return false, err
}

// missingParameter returns a start parameter whose stored value falls short of this node's Config, with the stored
// value and the value that it needs. name is "" if there is none.
func (s *Server) missingParameter() (name, old, value string) {
	if names, _ := s.store.Setting(SentinelNames); len(s.missingNames(names)) > 0 {
		return SentinelNames, names, strings.Join(splitNames(names, s.cfg.SentinelNames), ",")
	}
	if databases, _ := s.store.Setting(fsm.DatabasesSetting); databaseCount(databases) < s.cfg.Databases {
		return fsm.DatabasesSetting, databases, strconv.Itoa(s.cfg.Databases)
	}
	return "", "", ""
}

// missingNames returns the names in Config.SentinelNames that a value of the parameter sentinel-names lacks.
func (s *Server) missingNames(value string) []string {
	stored := splitNames(value)
	return slices.DeleteFunc(splitNames(s.cfg.SentinelNames), func(name string) bool { return slices.Contains(stored, name) })
}

// databaseCount returns the number of databases that a value of fsm.DatabasesSetting stands for.
func databaseCount(value string) int {
	databases, _ := strconv.Atoi(value)
	return max(databases, fsm.Databases)
}
