package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// target is where clients connect: to one server or to several.
type target string

const (
	leader      target = "leader"
	follower    target = "follower"
	viaAgent    target = "agent" // at a follower, as in another zone than the leader's
	leaderAgent target = "agent at leader"
	spread      target = "spread"
	always      target = "always"
	stock       target = "default"
	inMemory    target = "memory"
	plain       target = "plain"
	watched     target = "console"
	archiving   target = "archive"

	before            target = "before"
	beforeFollower    target = "before, follower"
	beforeAgent       target = "before, agent"
	beforeLeaderAgent target = "before, agent at leader"
)

// earlierTargets are the counterparts on the build of --before.
var earlierTargets = map[target]target{leader: before, follower: beforeFollower, viaAgent: beforeAgent, leaderAgent: beforeLeaderAgent}

// earlier returns the counterpart on the build of --before, or t if it has none.
func (t target) earlier() target { return cmp.Or(earlierTargets[t], t) }

// current is the inverse of earlier.
func (t target) current() target {
	for current, earlier := range earlierTargets {
		if t == earlier {
			return current
		}
	}
	return t
}

// redisFlags has the targets that are a redis-server. The harness turns snapshots off, so stock restores Redis's default.
var redisFlags = map[target][]string{
	always:   {"--appendonly", "yes", "--appendfsync", "always"},
	stock:    {"--save", "3600", "1", "300", "100", "60", "10000"},
	inMemory: nil,
}

func (t target) String() string {
	return map[target]string{
		leader:      "cluster, through the leader",
		follower:    "cluster, through a follower",
		viaAgent:    "cluster, agent at a follower",
		leaderAgent: "cluster, agent at the leader",
		stock:       "redis, default settings",
		spread:      "cluster, spread over all",
		always:      "redis, appendfsync always",
		inMemory:    "redis, in memory",
		watched:     "cluster, with a console open",
		archiving:   "cluster, with an archive",
		plain:       "not encrypted, through the leader",

		before:            "before, through the leader",
		beforeFollower:    "before, through a follower",
		beforeAgent:       "before, agent at a follower",
		beforeLeaderAgent: "before, agent at the leader",
	}[t]
}

// servers are all servers that are measured. They run at the same time, but only one target has
// load.
type servers struct {
	cluster *harness.Cluster
	second  *harness.Cluster   // nil without --plain, --before and --archive
	singles []*harness.Cluster // of one node each, for --full
	redis   map[target]*harness.Node

	dir      string
	agentTLS []string // flags
	binaries map[*harness.Cluster]string
	agents   map[*harness.Node]*harness.Node // by the node that they use
	websites map[string]*website             // by the address of their store
}

func (s *servers) startCluster(binary, dir string, o options) (err error) {
	if s.cluster, err = harness.New(harness.Config{Binary: binary, Dir: dir, Flags: o.flags}); err != nil {
		return err
	}
	return s.cluster.Start()
}

// startEmpty starts a cluster and one redis-server. It returns the leader and the redis-server, to
// be filled.
func (s *servers) startEmpty(binary, dir string, o options) (lead, redis *harness.Node, err error) {
	if err := s.startCluster(binary, dir, o); err != nil {
		return nil, nil, err
	}
	if redis, err = harness.StartRedis(filepath.Join(dir, "memory")); err != nil {
		return nil, nil, err
	}
	s.redis = map[target]*harness.Node{inMemory: redis}
	lead, err = s.cluster.Leader()
	return lead, redis, err
}

// startClusters starts the cluster, and a second one if the options ask for it. Both accept TLS.
func (s *servers) startClusters(binary, dir string, o options) (err error) {
	if err := s.useTLS(dir, &o); err != nil {
		return err
	}
	if err := s.startCluster(binary, dir, o); err != nil {
		return err
	}
	if o.plain || o.before != "" || o.archive {
		second := harness.Config{Binary: cmp.Or(o.before, binary), Dir: filepath.Join(dir, "second"), Flags: o.flags, Plain: o.plain}
		if o.archive {
			flags, err := archiveFlags(dir)
			if err != nil {
				return err
			}
			second.Flags = slices.Concat(o.flags, flags)
		}
		if s.second, err = harness.New(second); err != nil {
			return err
		}
		if err := errors.Join(os.Mkdir(second.Dir, 0o700), s.second.Start()); err != nil {
			return err
		}
	}
	s.dir, s.redis, s.agents, s.websites = dir, map[target]*harness.Node{}, map[*harness.Node]*harness.Node{}, map[string]*website{}
	s.binaries = map[*harness.Cluster]string{s.cluster: binary, s.second: cmp.Or(o.before, binary)}
	return nil
}

// start starts all targets and fills them.
func (s *servers) start(binary, dir string, o options) error {
	if err := s.startClusters(binary, dir, o); err != nil {
		return err
	}
	filled := []target{leader}
	for t, flags := range redisFlags {
		if !o.plan().has(t) {
			continue
		}
		redis, err := harness.StartRedis(filepath.Join(dir, string(t)), flags...)
		if err != nil {
			return err
		}
		s.redis[t], filled = redis, append(filled, t)
	}
	if o.plain {
		filled = append(filled, plain)
	} else if o.archive {
		filled = append(filled, archiving)
	} else if o.before != "" {
		filled = append(filled, before)
	}
	var fills errgroup.Group
	for _, t := range filled {
		fills.Go(func() error {
			if err := s.fillTarget(t, o); err != nil {
				return fmt.Errorf("fill %s: %w", t, err)
			}
			return nil
		})
	}
	return fills.Wait()
}

// fillTarget stores Express sessions under their preset, and beside them what the loads of the options need.
func (s *servers) fillTarget(t target, o options) error {
	server, _, err := s.nodes(t)
	if err == nil {
		err = sessions.Express.Populate(server, o.sessions)
	}
	switch {
	case err != nil:
		return err
	case o.types:
		return fillTypes(server.Addr)
	case o.web:
		return fillTouched(server, s.redis[t] == nil)
	}
	return errors.Join(harness.Fill(server.Addr, o.keys, setKey), sessions.Express.SetPreset(server, websitePreset...))
}

var keyValue = strings.Repeat("x", valueBytes)

// setKey returns the command that stores one of the keys that redis-benchmark reads.
func setKey(i int) []string { return []string{"SET", fmt.Sprintf("key:%012d", i), keyValue} }

// addrs returns the addresses for the clients of a target at this moment.
func (s *servers) addrs(t target) ([]string, error) {
	if t == spread {
		return s.cluster.Addrs(), nil
	}
	if agent, err := s.agent(t); err != nil {
		return nil, err
	} else if agent != nil {
		return []string{agent.Addr}, nil
	}
	lead, other, err := s.nodes(t)
	if err != nil {
		return nil, err
	}
	if t.current() == follower {
		lead = other
	}
	return []string{lead.Addr}, nil
}

// nodes returns the leader and a follower of a target's cluster, or the redis-server and nil.
func (s *servers) nodes(t target) (lead, other *harness.Node, err error) {
	if n := s.redis[t]; n != nil {
		return n, nil, nil
	}
	cluster := s.clusterOf(t)
	if lead, err = cluster.Leader(); err != nil {
		return nil, nil, err
	}
	return lead, cluster.Others(lead)[0], nil
}

func (s *servers) clusterOf(t target) *harness.Cluster {
	if t == plain || t == archiving || t != t.current() {
		return s.second
	}
	return s.cluster
}

// all returns the servers that were started.
func (s *servers) all() (nodes []*harness.Node) {
	if s.cluster != nil {
		nodes = s.cluster.Others()
	}
	if s.second != nil {
		nodes = append(nodes, s.second.Others()...)
	}
	for _, w := range s.websites {
		nodes = append(nodes, w.process)
	}
	return slices.AppendSeq(slices.AppendSeq(nodes, maps.Values(s.redis)), maps.Values(s.agents))
}

func (s *servers) close() {
	for _, n := range s.all() {
		n.Kill()
	}
	for _, c := range append(s.singles, s.cluster, s.second) {
		if c != nil {
			c.Close()
		}
	}
}
