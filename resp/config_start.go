package resp

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"holdfast/fsm"
)

// Config.SentinelNames and Config.Databases are settings of the cluster that a node brings along. They only ever add to what the
// cluster has, so a node without them takes nothing away. Reading and raising are two steps, however: of two nodes that start at the
// same moment with different values, one can overwrite the other's until that one starts again.

// startRetry is the pause between two attempts to store them.
const startRetry = 100 * time.Millisecond

// startPatience is how many of them fail before the node warns. A new cluster needs a moment to agree on its version.
const startPatience = 5

// storeStartParameters runs until the cluster has the parameters that this node was started with, or the server stops.
func (s *Server) storeStartParameters() {
	known := sync.OnceFunc(func() { close(s.startKnown) })
	defer known()
	defer s.startStored.Store(true)
	defer s.startError.Store(nil)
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
		}
		if err != nil && failures >= startPatience && s.startError.Swap(&err) == nil {
			s.log.Warn("sentinel-names or databases is not in effect yet; retrying", "error", err)
			known()
		}
		select {
		case <-s.stop:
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
	case <-c.server.startKnown:
	case <-c.ctx.Done():
	case <-time.After(c.server.cfg.CommitTimeout):
	}
}

// IgnoredSettings has a sentence while the cluster refuses the parameters that this node was started with.
func (s *Server) IgnoredSettings() []string {
	if err := s.startError.Load(); err != nil {
		return []string{fmt.Sprintf("--sentinel-names or --databases is not in effect: %v", *err)}
	}
	return nil
}

// raiseParameter stores one that is missing. It is done only when it has found none, because nodes that start together may
// overwrite each other's.
func (s *Server) raiseParameter() (done bool, err error) {
	if s.node.Ready() != nil {
		return false, nil
	}
	if err := s.node.Settle(s.background); err != nil {
		return false, err
	}
	name, value := s.missingParameter()
	if name == "" {
		return true, nil
	}
	call, _, err := s.parseConfigSet([][]byte{[]byte(name), []byte(value)})
	if err != nil {
		return false, err
	}
	replies, err := s.store.Write(s.background, []fsm.Request{{Calls: []fsm.Call{{Args: call}}}}, s.cfg.GroupBytes)
	if err != nil {
		return false, err
	}
	if replies[0].IsError() {
		return false, errors.New(strings.Trim(string(replies[0]), "-\r\n"))
	}
	s.log.Info("setting stored in the cluster", "name", name, "value", value)
	return false, nil
}

// missingParameter returns a parameter that the cluster has less of than this node was started with, and the value that it needs.
func (s *Server) missingParameter() (name, value string) {
	stored, _ := s.store.Setting(SentinelNames)
	if all := strings.Join(splitNames(stored, s.cfg.SentinelNames), ","); all != stored {
		return SentinelNames, all
	}
	if s.loadSettings().databases < int64(s.cfg.Databases) {
		return fsm.DatabasesSetting, strconv.Itoa(s.cfg.Databases)
	}
	return "", ""
}
