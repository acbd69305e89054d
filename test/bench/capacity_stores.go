package main

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// replicated is a cluster with an agent at each node, or a Redis primary with two replicas.
type replicated struct {
	title  string
	site   site
	nodes  []*harness.Node // the first leads
	agents []*harness.Node // of each node; nil for Redis

	requests int           // of each application in the next turn
	served   int           // requests in all turns
	busy     time.Duration // the length of all turns
}

// saturate has three applications send requests as fast as the store answers. It then sets their number so that the next turn
// has about the given length.
func (r *replicated) saturate(load capacityLoad, length time.Duration) error {
	begun := time.Now()
	var applications errgroup.Group
	for zone := range zoneCount {
		addr := r.nodes[0].Addr
		if r.agents != nil {
			addr = r.agents[zone].Addr
		}
		applications.Go(func() error { return load.run(addr, share{r.site, zone, load.concurrent, r.requests}) })
	}
	if err := applications.Wait(); err != nil {
		return fmt.Errorf("%s: %w", r.title, err)
	}
	took := time.Since(begun)
	r.served += zoneCount * r.requests
	r.busy += took
	r.requests = max(load.concurrent, int(float64(r.requests)*length.Seconds()/took.Seconds()))
	return nil
}

// meter is what a store has done since its start.
type meter struct {
	served                    int
	busy                      time.Duration
	leader, followers, agents time.Duration // processor time
	collections, snapshots    float64       // of the leader
}

func readMeters(stores []*replicated) (meters []meter, err error) {
	for _, r := range stores {
		m, err := r.readMeter()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.title, err)
		}
		meters = append(meters, m)
	}
	return meters, nil
}

// readMeter fails if the leader has changed, because the times would then mix both roles.
func (r *replicated) readMeter() (meter, error) {
	m := meter{served: r.served, busy: r.busy}
	var errs [4]error
	m.leader, errs[0] = cpuOf(r.nodes[0])
	m.followers, errs[1] = cpuOf(r.nodes[1:]...)
	m.agents, errs[2] = cpuOf(r.agents...)
	leads := 1.0
	if r.agents != nil {
		errs[3] = scrape(r.nodes[0].HTTP, map[string]*float64{
			"holdfast_leads":               &leads,
			"go_gc_duration_seconds_count": &m.collections,
			"holdfast_snapshots_total":     &m.snapshots,
		})
	}
	if leads != 1 {
		return m, errors.New("the leader has changed")
	}
	return m, errors.Join(errs[:]...)
}

func (m meter) since(earlier meter) usage {
	requests := float64(m.served - earlier.served)
	each := func(used time.Duration) float64 { return float64(used.Microseconds()) / requests }
	return usage{
		rate:        requests / (m.busy - earlier.busy).Seconds(),
		leader:      each(m.leader - earlier.leader),
		follower:    each(m.followers-earlier.followers) / 2,
		agent:       each(m.agents - earlier.agents),
		collections: m.collections - earlier.collections,
		snapshots:   m.snapshots - earlier.snapshots,
	}
}

// startReplicated starts Redis, the cluster, and that of --before, stores the sessions of a site, and returns them in this order.
func (s *servers) startReplicated(binary, dir string, site site, o options) ([]*replicated, error) {
	err := s.startClusters(binary, dir, o)
	if err != nil {
		return nil, err
	}
	redis, err := s.startRedisWithReplicas(dir)
	if err != nil {
		return nil, err
	}
	clusters := []*harness.Cluster{s.cluster}
	if s.second != nil {
		clusters = append(clusters, s.second)
	}
	servers := []*harness.Node{redis[0]}
	for _, c := range clusters {
		lead, err := c.Leader()
		if err != nil {
			return nil, err
		}
		servers = append(servers, lead)
	}
	err = site.populate(servers...)
	for _, server := range servers {
		err = errors.Join(err, preparePHP(server))
	}
	if err != nil {
		return nil, err
	}
	stores := []*replicated{{title: "Redis", site: site, nodes: redis}}
	for build, c := range clusters {
		r := &replicated{title: []string{"Holdfast", "Previous build"}[build], site: site}
		r.nodes, r.agents, err = s.nodesWithAgents(c)
		if err != nil {
			return nil, err
		}
		stores = append(stores, r)
	}
	return stores, awaitRest(s.all()...)
}

func (s *servers) nodesWithAgents(c *harness.Cluster) (nodes, agents []*harness.Node, err error) {
	lead, err := c.Leader()
	if err != nil {
		return nil, nil, err
	}
	nodes = slices.Insert(c.Others(lead), 0, lead)
	for _, n := range nodes {
		agent, err := s.agentAt(c, n)
		if err != nil {
			return nil, nil, err
		}
		agents = append(agents, agent)
	}
	return nodes, agents, nil
}

// startRedisWithReplicas returns a primary and two replicas with append-only files. The primary waits for neither its disk
// nor its replicas. It does not rewrite its file, because a child process's time would not count.
func (s *servers) startRedisWithReplicas(dir string) (nodes []*harness.Node, err error) {
	flags := []string{"--appendonly", "yes", "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0"}
	for _, name := range append([]target{"primary"}, replicas...) {
		n, err := harness.StartRedis(filepath.Join(dir, string(name)), flags...)
		if err != nil {
			return nil, err
		}
		s.redis[name] = n
		nodes = append(nodes, n)
		if name == "primary" {
			host, port, _ := net.SplitHostPort(n.Addr)
			flags = append(flags, "--replicaof", host, port)
		}
	}
	return nodes, wait.Within(wait.Timeout, func() error {
		conn, err := nodes[0].Dial()
		if err != nil {
			return err
		}
		defer conn.Close()
		replies, err := conn.Pipeline([]string{"SET", "replicated", "yes"}, []string{"WAIT", "2", "1000"})
		if err == nil && replies[1] != int64(2) {
			err = fmt.Errorf("the primary has %v replicas", replies[1])
		}
		return err
	})
}
