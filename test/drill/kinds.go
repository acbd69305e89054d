package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/internal/drill"
	"holdfast/test/kit/harness"
)

// kind is a row of the table of faults: a way to break a node and to repair it. Its name is that of the
// fault in package faults, and whether the leader or a follower is broken.
type kind struct {
	name    string
	leader  bool // the leader is broken, otherwise a follower
	breaks  func(store, *harness.Node) error
	repairs func(store, *harness.Node) error
	silent  bool // while it is broken, the node still accepts questions, and answers them afterwards
	cut     bool // it needs a network that can be cut
	loaded  bool // clients do not rest meanwhile
	planned bool // nothing is left to repair: leadership moves, or nodes restart
	agents  bool // only for clients of agents

	degrades func(*degrader, *harness.Node) (end func() error) // in place of breaks and repairs
}

var kinds = []kind{
	{name: drill.NoFault},
	{name: "kill-leader", leader: true, breaks: kill, repairs: start},
	{name: "kill-loaded-leader", leader: true, breaks: kill, repairs: start, loaded: true},
	{name: "kill-follower", breaks: kill, repairs: start},
	{name: "pause-leader", leader: true, breaks: pause, repairs: resume, silent: true},
	{name: "pause-follower", breaks: pause, repairs: resume, silent: true},
	{name: "cut-leader", leader: true, breaks: cut, repairs: join, silent: true, cut: true},
	{name: "cut-follower", breaks: cut, repairs: join, silent: true, cut: true},
	{name: "stop-leader", leader: true, breaks: store.stop, repairs: start},
	{name: "stop-follower", breaks: store.stop, repairs: start},
	{name: "failover-leader", leader: true, breaks: failover, planned: true},
	{name: "restarts-all", leader: true, breaks: restartAll, planned: true, agents: true},
	{name: drill.FollowersLink, cut: true},
	{name: drill.LeaderLink, cut: true, silent: true},
	{name: "bridge-agent", cut: true, agents: true},
	{name: "bridge-burst", cut: true},
	{name: "throttle-leader", leader: true, degrades: (*degrader).throttle},
	{name: "hung-disk-leader", leader: true, degrades: (*degrader).hangDisk},
}

func kill(_ store, n *harness.Node) error   { return n.Kill() }
func start(s store, n *harness.Node) error  { return s.repair(n, n.Start) }
func pause(_ store, n *harness.Node) error  { return n.Pause() }
func resume(s store, n *harness.Node) error { return s.repair(n, n.Resume) }

// cut loses all packets between a node and the others. Clients of the node still reach it. Only
// Holdfast has a network that can be cut.
func cut(s store, n *harness.Node) error  { return s.(holdfast).lan.At(n.Addr).Cut(true) }
func join(s store, n *harness.Node) error { return s.(holdfast).lan.At(n.Addr).Cut(false) }

// failover makes another node of Holdfast the leader.
func failover(s store, leader *harness.Node) error {
	h := s.(holdfast)
	others := h.Others(leader)
	_, err := others[h.rand.IntN(len(others))].Do("CLUSTER", "FAILOVER")
	return err
}

// verb is the name of the fault in package faults.
func (k kind) verb() string {
	if k.isDegradation() {
		return strings.TrimSuffix(k.name, "-leader")
	}
	verb, _, _ := strings.Cut(k.name, "-")
	return verb
}

func (k kind) isDegradation() bool { return k.degrades != nil }

// back names the pause at the return of the node.
func (k kind) back() string {
	switch {
	case k.cut:
		return drill.Rejoin
	case k.silent:
		return drill.Resume
	}
	return drill.Restart
}

// lasts estimates the time from one fault to the next.
func (k kind) lasts() time.Duration {
	switch {
	case k.name == drill.NoFault:
		return drill.Watch
	case k.isDegradation():
		return degradationsApart + 10*time.Second
	case k.isBridge():
		return drill.LinkCut + 2*drill.Watch + drill.Settle
	case k.agents:
		return 10*time.Second + drill.Watch + drill.Settle
	case k.planned:
		return drill.Watch + drill.Settle
	case k.silent:
		return 2*drill.Watch + drill.Watch/4 + drill.Settle + 600*time.Millisecond
	}
	return 2*drill.Watch + drill.Settle + 300*time.Millisecond
}

func needCut(chosen []kind) bool {
	return slices.ContainsFunc(chosen, func(k kind) bool { return k.cut })
}

func kindNames() string {
	var names []string
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return strings.Join(names, ",")
}

// parseKinds returns the kinds of a list, in the order of the table.
func parseKinds(list string) ([]kind, error) {
	if list == "all" {
		return kinds, nil
	}
	words := strings.Split(list, ",")
	var chosen []kind
	used := map[string]bool{}
	for _, k := range kinds {
		for _, word := range []string{k.name, k.verb()} {
			if slices.Contains(words, word) {
				used[word] = true
				if len(chosen) == 0 || chosen[len(chosen)-1].name != k.name {
					chosen = append(chosen, k)
				}
			}
		}
	}
	for _, word := range words {
		if !used[word] {
			return nil, fmt.Errorf("%q is no kind of fault; there are %s", word, kindNames())
		}
	}
	return chosen, nil
}
