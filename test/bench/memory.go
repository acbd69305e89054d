package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// stage is something that happens to the sessions. Memory is measured after it.
type stage struct {
	name string
	run  func(m *memory) error
}

var stages = []stage{
	{"written", (*memory).write},
	{"twelve seconds later", (*memory).rest},
	{"snapshot taken", (*memory).save},
	{"all restarted", (*memory).restart},
	{"half have expired", (*memory).expire},
}

// memory is a cluster and a redis-server with the same sessions.
type memory struct {
	cluster  *harness.Cluster
	redis    *harness.Node
	sessions int
	empty    map[*harness.Node]int64 // resident bytes before the first session
}

// measureMemory stores the same sessions in a cluster and in redis-server. It prints by how much
// each process has grown, per session, after each stage.
func measureMemory(s *servers, binary, dir string, o options, out io.Writer) error {
	_, redis, err := s.startEmpty(binary, dir, o)
	if err != nil {
		return err
	}
	m := &memory{cluster: s.cluster, redis: redis, sessions: o.sessions, empty: map[*harness.Node]int64{}}
	for _, n := range s.all() {
		if m.empty[n], err = n.RSS(); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "resident bytes per session, without those of an empty process; %d CPUs\n"+
		"Express sessions, in the cluster under their preset; ratio: the largest node to redis-server\n\n", runtime.NumCPU())
	fmt.Fprintf(out, "%-20s %9s %9s %9s %9s %13s %6s\n", "", "sessions", "leader", "follower", "follower", "redis-server", "ratio")
	for _, stage := range stages {
		if err := stage.run(m); err != nil {
			return fmt.Errorf("%s: %w", stage.name, err)
		}
		if err := m.print(out, stage.name); err != nil {
			return err
		}
	}
	return nil
}

// print prints a row of the table.
func (m *memory) print(out io.Writer, name string) error {
	lead, err := m.cluster.Leader()
	if err != nil {
		return err
	}
	var each []float64
	for _, n := range append([]*harness.Node{lead}, append(m.cluster.Others(lead), m.redis)...) {
		if err := waitKeys(n, m.sessions); err != nil {
			return err
		}
		rss, err := n.RSS()
		if err != nil {
			return err
		}
		each = append(each, float64(rss-m.empty[n])/float64(m.sessions))
	}
	_, err = fmt.Fprintf(out, "%-20s %9d %9.0f %9.0f %9.0f %13.0f %6.2f\n", name, m.sessions, each[0], each[1], each[2], each[3], slices.Max(each[:3])/each[3])
	return err
}

func (m *memory) write() error {
	for _, n := range []*harness.Node{m.redis, m.cluster.Nodes[0]} { // the cluster is measured before it has had a rest
		if err := sessions.Express.Populate(n, m.sessions); err != nil {
			return fmt.Errorf("%s: %w", n, err)
		}
	}
	return m.cluster.Agree()
}

// fill runs the same commands on redis-server and on the cluster.
func (m *memory) fill(command func(i int) []string, count int) error {
	for _, n := range []*harness.Node{m.redis, m.cluster.Nodes[0]} {
		if err := harness.Fill(n.Addr, count, command); err != nil {
			return fmt.Errorf("%s: %w", n, err)
		}
	}
	return nil
}

func (m *memory) save() error {
	for _, n := range append(m.cluster.Others(), m.redis) {
		if err := save(n); err != nil {
			return fmt.Errorf("%s: %w", n, err)
		}
	}
	return nil
}

// restart restarts one process after the other. redis-server loads the file of its snapshot.
func (m *memory) restart() error {
	for _, n := range append(m.cluster.Others(), m.redis) {
		if err := n.Stop(); err != nil {
			return err
		}
		if err := n.Start(); err != nil {
			return err
		}
		ready := n.WaitReady
		if n == m.redis {
			ready = n.WaitServing
		}
		if err := ready(time.Minute); err != nil {
			return err
		}
	}
	return m.cluster.Agree()
}

// expire gives every second session a short TTL, and waits until these sessions are gone.
func (m *memory) expire() error {
	half := m.sessions / 2
	short := func(i int) []string { return []string{"PEXPIRE", sessions.Express.Key(2 * i), "1000"} }
	if err := m.fill(short, half); err != nil {
		return err
	}
	time.Sleep(time.Second)
	// redis-server leaves a part of the keys that have expired until a client asks for them.
	exists := func(i int) []string { return []string{"EXISTS", sessions.Express.Key(2 * i)} }
	if err := harness.Fill(m.redis.Addr, half, exists); err != nil {
		return err
	}
	m.sessions -= half
	for _, n := range m.cluster.Nodes {
		if err := waitKeys(n, m.sessions); err != nil {
			return err
		}
	}
	time.Sleep(settle)
	return nil
}

// settle is the time in which nodes return free memory to the system.
const settle = 12 * time.Second

// awaitTrim waits until each node has been idle for long enough to return its garbage to the system. A snapshot can begin
// long after the writes that made it due, and then starts that period anew. A run with short rounds waits less.
func awaitTrim(o options, nodes ...*harness.Node) error {
	const attempts, idleDivisor = 5, 25
	period := min(settle, 6*o.duration)
	pause := func() error {
		time.Sleep(period)
		return nil
	}
	for _, n := range nodes {
		for range attempts {
			used, err := cpuDuring([]*harness.Node{n}, pause)
			if err != nil {
				return err
			}
			if used < period/idleDivisor {
				break
			}
		}
	}
	return nil
}

func (m *memory) rest() error { time.Sleep(settle); return nil }

// waitKeys waits until a server has a number of keys.
func waitKeys(n *harness.Node, want int) error {
	var keys any
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		var err error
		if keys, err = n.Do("DBSIZE"); err != nil || keys == int64(want) {
			return err
		}
	}
	return fmt.Errorf("%s has %v keys, want %d", n, keys, want)
}
