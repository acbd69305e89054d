package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// usage is the result of one run of --capacity. Its processor times are in µs per request.
type usage struct {
	rate     float64 // requests per second on this machine
	leader   float64 // or Redis's primary
	follower float64 // the mean of both, or of Redis's replicas
	agent    float64 // the agent that has served the request; 0 for Redis
}

func (u *usage) add(other usage, weight float64) {
	u.rate += weight * other.rate
	u.leader += weight * other.leader
	u.follower += weight * other.follower
	u.agent += weight * other.agent
}

func (u usage) getRate() float64     { return u.rate }
func (u usage) getLeader() float64   { return u.leader }
func (u usage) getFollower() float64 { return u.follower }
func (u usage) getAgent() float64    { return u.agent }

// measureCapacity saturates each store with each load, and prints the processor time that every process takes for a request.
// Unlike the rate on one machine, that time says how much a store could serve on separate ones.
func measureCapacity(s *servers, binary, dir string, o options, out io.Writer) error {
	if o.keys < minCapacityKeys {
		return fmt.Errorf("--capacity needs at least %d keys", minCapacityKeys)
	}
	stores, err := s.startReplicated(binary, dir, o)
	if err != nil {
		return err
	}
	rows := [][]string{{
		"Load", "Store", "Requests/s here", "CPU per request, µs: leader / follower / agent", "Leader ÷ Redis's primary",
		"Estimated requests/s for one processor: leader / agent",
	}}
	for _, load := range capacityLoads {
		if o.only != nil && !o.only.MatchString(load.name) {
			continue
		}
		usages, err := takeTurns(stores, load, o)
		if err != nil {
			return fmt.Errorf("%s: %w", load.name, err)
		}
		for i, store := range stores {
			rows = append(rows, append([]string{load.title, store.title}, usageCells(usages[i], usages[0])...))
		}
	}
	if len(rows) == 1 {
		return errors.New("nothing to run")
	}
	fmt.Fprintf(out, "%s%sMachine: %s.\n", markdown(rows), method(o), harness.Machine())
	return nil
}

// takeTurns returns the usage of each store under a load, by round. A round is the mean of its turns, so that it includes
// garbage collections. A first turn warms up and finds the number of requests.
func takeTurns(stores []*replicated, load capacityLoad, o options) ([][]usage, error) {
	turns := max(1, o.turns)
	usages := make([][]usage, len(stores))
	requests := slices.Repeat([]int{o.warmUp * load.concurrent}, len(stores))
	for i := range usages {
		usages[i] = make([]usage, o.rounds)
	}
	for turn := range 1 + o.rounds*turns {
		for k := range stores {
			i := (k + turn) % len(stores)
			got, err := stores[i].saturate(load, max(requests[i], load.concurrent), o.keys)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", stores[i].title, err)
			}
			requests[i] = int(got.rate * o.duration.Seconds() / float64(turns*zoneCount))
			if turn > 0 {
				usages[i][(turn-1)/turns].add(got, 1/float64(turns))
			}
		}
	}
	return usages, nil
}

// usageCells returns the medians of some rounds, and their ratio to the same rounds of Redis.
func usageCells(rounds, redis []usage) []string {
	var ratios []float64
	for round := range rounds {
		ratios = append(ratios, rounds[round].leader/redis[round].leader)
	}
	leader, agent := median(rounds, usage.getLeader), median(rounds, usage.getAgent)
	rate := fmt.Sprintf("%.0f", median(rounds, usage.getRate))
	times := fmt.Sprintf("%.1f / %.1f", leader, median(rounds, usage.getFollower))
	estimates := fmt.Sprintf("%.0f", 1e6/leader)
	if agent == 0 {
		return []string{rate, times, "", estimates}
	}
	return []string{rate, fmt.Sprintf("%s / %.1f", times, agent), withRange(ratios), fmt.Sprintf("%s / %.0f", estimates, 1e6/agent)}
}

// replicated is a cluster with an agent at each node, or a Redis primary with two replicas.
type replicated struct {
	title string

	// find returns the nodes, of which the first leads, and the agents, which are nil for Redis.
	find func() (nodes, agents []*harness.Node, err error)
}

// saturate has three applications send a number of requests each, as fast as the store answers.
func (r *replicated) saturate(load capacityLoad, requests, keys int) (usage, error) {
	nodes, agents, err := r.find()
	if err != nil {
		return usage{}, err
	}
	groups := [][]*harness.Node{nodes[:1], nodes[1:], agents}
	before, err := cpuOfEach(groups)
	if err != nil {
		return usage{}, err
	}
	begun := time.Now()
	var applications errgroup.Group
	for zone := range zoneCount {
		addr := nodes[0].Addr
		if agents != nil {
			addr = agents[zone].Addr
		}
		applications.Go(func() error { return load.run(addr, share{zone, load.concurrent, requests, keys}) })
	}
	err = applications.Wait()
	if err != nil {
		return usage{}, err
	}
	total := float64(zoneCount * requests)
	rate := total / time.Since(begun).Seconds()
	after, err := cpuOfEach(groups)
	if err != nil {
		return usage{}, err
	}
	each := func(group int) float64 { return float64((after[group] - before[group]).Microseconds()) / total }
	return usage{rate: rate, leader: each(0), follower: each(1) / 2, agent: each(2)}, nil
}

func cpuOfEach(groups [][]*harness.Node) (times []time.Duration, err error) {
	for _, processes := range groups {
		used, err := cpuOf(processes...)
		if err != nil {
			return nil, err
		}
		times = append(times, used)
	}
	return times, nil
}

// startReplicated starts and fills Redis, the cluster, and that of --before, and returns them in this order.
func (s *servers) startReplicated(binary, dir string, o options) ([]*replicated, error) {
	err := s.startClusters(binary, dir, o)
	if err != nil {
		return nil, err
	}
	redis, err := s.startRedisWithReplicas(dir)
	if err != nil {
		return nil, err
	}
	stores := []*replicated{
		{"Redis", func() (nodes, agents []*harness.Node, err error) { return redis, nil, nil }},
		{"Holdfast", func() (nodes, agents []*harness.Node, err error) { return s.nodesWithAgents(s.cluster) }},
	}
	if o.before != "" {
		stores = append(stores, &replicated{"Previous build", func() (nodes, agents []*harness.Node, err error) { return s.nodesWithAgents(s.second) }})
	}
	for _, store := range stores {
		nodes, _, err := store.find()
		if err == nil {
			err = prepareCapacity(nodes[0], o.keys)
		}
		if err != nil {
			return nil, fmt.Errorf("prepare %s: %w", store.title, err)
		}
	}
	return stores, nil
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
