package resp

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/fsm"
)

// Config.SentinelNames is a setting of the cluster that a node brings along. It only ever adds to what the cluster has, so the
// order in which nodes start does not matter, and a node without it takes nothing away.

// startRetry is the pause between two attempts to store it.
const startRetry = 100 * time.Millisecond

// startPatience is how many of them fail before the node warns. A new cluster needs a moment to agree on its version.
const startPatience = 5

// storeStartParameters runs until the cluster has the names that this node was started with, or the server stops.
func (s *Server) storeStartParameters() {
	defer s.startStored.Store(true)
	defer s.startError.Store(nil)
	if s.cfg.SentinelNames == "" {
		return
	}
	for failures := 0; ; {
		done, err := s.addNames()
		if done {
			return
		}
		if err != nil {
			failures++
		}
		if err != nil && failures >= startPatience && s.startError.Swap(&err) == nil {
			s.log.Warn("sentinel-names is not in effect yet; retrying", "error", err)
		}
		select {
		case <-s.stop:
			return
		case <-time.After(startRetry):
		}
	}
}

// IgnoredSettings has a sentence while the cluster refuses the names that this node was started with.
func (s *Server) IgnoredSettings() []string {
	if err := s.startError.Load(); err != nil {
		return []string{fmt.Sprintf("--sentinel-names is not in effect: %v", *err)}
	}
	return nil
}

// addNames stores the names that the cluster lacks. It is done only when it has found none, because nodes that start together may
// overwrite each other's.
func (s *Server) addNames() (done bool, err error) {
	if s.node.Ready() != nil {
		return false, nil
	}
	if err := s.node.Settle(s.background); err != nil {
		return false, err
	}
	stored, _ := s.store.Setting(SentinelNames)
	all := strings.Join(splitNames(stored, s.cfg.SentinelNames), ",")
	if all == stored {
		return true, nil
	}
	call, _, err := s.parseConfigSet([][]byte{[]byte(SentinelNames), []byte(all)})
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
	s.log.Info("setting stored in the cluster", "name", SentinelNames, "value", all)
	return false, nil
}
