package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

const (
	heavyUser     = "bot"
	heavySessions = 100_000 // of heavyUser, or a third of all sessions if that is less

	// The goals for other clients during a job: their median wait as a multiple of the usual one, and their longest wait.
	goalRatio   = 5
	goalLongest = 250 * time.Millisecond
)

// job is large work, during which other clients should hardly wait.
type job struct {
	name    string
	prepare func(*jobCluster) error // is not measured, and may be nil
	run     func(*jobCluster) error // returns when the work is complete
}

// jobs are in an order in which each finds the sessions that it needs.
var jobs = []job{
	{name: "count", run: func(c *jobCluster) error { return c.want(c.heavy, "SESSION", "COUNT", heavyUser) }},
	{name: "list", run: func(c *jobCluster) error { return c.want(c.heavy, "SESSION", "LIST", heavyUser) }},
	{name: "rejoin", prepare: (*jobCluster).leaveBehind, run: (*jobCluster).rejoin},
	{name: "revoke", run: (*jobCluster).revoke},
	{name: "expiry", prepare: (*jobCluster).scheduleExpiry, run: (*jobCluster).awaitExpiry},
	{name: "revokeall", run: func(c *jobCluster) error { return c.want(c.left, "SESSION", "REVOKEALL") }},
}

// jobCluster is a cluster with Express sessions. The first third of them expires, and the last ones belong to heavyUser.
type jobCluster struct {
	contender
	lead, victim *harness.Node // the victim is the follower that rejoins
	agent        *harness.Node // uses the other follower
	sessions     int
	heavy        int           // sessions of heavyUser
	left         int           // sessions that no job has ended yet
	fillTime     time.Duration // how long it took to store all sessions
	deadline     time.Time     // of the sessions that expire
}

// measureJobs prints how long other clients wait during each job. Each round of each version gets a new cluster.
func measureJobs(binary, dir string, o options, out io.Writer) error {
	if !slices.ContainsFunc(jobs, func(j job) bool { return o.selects(j.name) }) {
		return errNothingToRun
	}
	fmt.Fprintf(out, "%d Express sessions, of which %d belong to one user and %d expire at once; %s\n",
		o.sessions, min(heavySessions, o.sessions/3), o.sessions/3, harness.Machine())
	fmt.Fprintf(out, "waits in ms; the goals are a median below %d times the usual one, and no wait above %v\n", goalRatio, goalLongest)
	for round := range o.rounds {
		for _, v := range versions(binary, o) {
			fmt.Fprintf(out, "\n%-20s %7s  %-30s  %-30s  %-6s %s\n", fmt.Sprintf("%s, round %d", v.name, round+1), "seconds",
				"write: usual  median  longest", "read: usual  median  longest", "memory", "others")
			if err := runJobs(v, dir, o, out); err != nil {
				return fmt.Errorf("%s: %w", v.name, err)
			}
		}
	}
	fmt.Fprintln(out, "\nmemory: the peak of the largest node, as a ratio to its size before; others: CPUs that other processes took")
	return nil
}

func runJobs(v version, dir string, o options, out io.Writer) (err error) {
	c := &jobCluster{sessions: o.sessions, heavy: min(heavySessions, o.sessions/3), left: o.sessions}
	if c.contender, err = startContender(v.name, v.binary, dir, o); err != nil {
		return err
	}
	defer c.remove()
	if c.lead, err = c.Leader(); err != nil {
		return err
	}
	followers := c.Others(c.lead)
	c.victim = followers[0]
	if c.agent, err = c.StartAgentAt(followers[1], "--nearest", "no"); err != nil {
		return err
	}
	defer c.agent.Kill()
	if err := c.fill(); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	for _, j := range jobs {
		if !o.selects(j.name) {
			continue
		}
		if err := c.measure(j, o.duration, out); err != nil {
			return fmt.Errorf("%s: %w", j.name, err)
		}
	}
	return nil
}

// fill stores the sessions, and creates an ACL user that has limited permissions, as an application's has.
func (c *jobCluster) fill() error {
	if _, err := c.lead.Do(strings.Fields("ACL SETUSER app on nopass ~* +@all -@dangerous +session|revokeall")...); err != nil {
		return err
	}
	began := time.Now()
	defer func() { c.fillTime = time.Since(began) }()
	ordinary := c.sessions - c.heavy
	if err := sessions.Express.Populate(c.lead, ordinary); err != nil {
		return err
	}
	return harness.Fill(c.lead.Addr, c.heavy, func(i int) []string {
		command := sessions.Express.Create(ordinary + i)[0]
		command[2] = strings.Replace(command[2], sessions.Express.User(ordinary+i), heavyUser, 1)
		return command
	})
}

// measure runs a job, and prints its row. The usual waits are those of the given duration before the job.
func (c *jobCluster) measure(j job, duration time.Duration, out io.Writer) error {
	if err := c.awaitQuiet(); err != nil {
		return err
	}
	usual, err := c.observe(func() error { time.Sleep(duration); return nil })
	if err == nil && j.prepare != nil {
		err = j.prepare(c)
	}
	if err != nil {
		return err
	}
	got, err := c.observe(func() error { return j.run(c) })
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "  %-18s %7.2f", j.name, got.took.Seconds())
	verdict := "reached"
	for kind, waits := range got.waits {
		before, during := usual.waits[kind].median(), waits.median()
		fmt.Fprintf(out, "  %12.2f %7.2f %8.1f ", before, during, waits.longest())
		if during >= goalRatio*before || waits.longest() > float64(goalLongest.Milliseconds()) {
			verdict = "missed"
		}
	}
	fmt.Fprintf(out, "  %6.2f %6.2f  %s\n", float64(got.resident)/float64(usual.resident), got.others, verdict)
	return nil
}

// want has the application's ACL user run a command through the agent, and checks that the reply is a number or a list
// of the given size.
func (c *jobCluster) want(size int, args ...string) error {
	conn, err := c.agent.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Do("AUTH", "app", "any"); err != nil {
		return err
	}
	reply, err := conn.Do(args...)
	if list, ok := reply.([]any); ok {
		reply = int64(len(list))
	}
	if err == nil && reply != int64(size) {
		err = fmt.Errorf("got %v, want %d", reply, size)
	}
	return err
}

func (c *jobCluster) revoke() error {
	c.left -= c.heavy
	return c.want(c.heavy, "SESSION", "REVOKE", "USER", heavyUser)
}

// leaveBehind kills the victim, and has the other nodes drop the log entries that it would need.
func (c *jobCluster) leaveBehind() error {
	if err := c.victim.Kill(); err != nil {
		return err
	}
	conn, err := c.lead.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	// The entries must outnumber those that a snapshot leaves in the log. They must also fill a segment, because
	// raft-wal still serves the removed entries of its newest one.
	key := strings.Repeat("x", 4000)
	for range 5000 {
		if _, err := conn.Do("DEL", key); err != nil {
			return err
		}
	}
	for _, n := range c.Others(c.victim) {
		if err := save(n); err != nil {
			return err
		}
	}
	return nil
}

// rejoin restarts the victim, and fails unless it catches up with the leader's snapshot.
func (c *jobCluster) rejoin() error {
	sent, err := c.lead.Index("raft_last_snapshot_index")
	if err != nil {
		return err
	}
	if err := c.victim.Start(); err != nil {
		return err
	}
	if err := catchesUp(c.victim, c.lead); err != nil {
		return err
	}
	got, err := c.victim.Index("raft_last_snapshot_index")
	if err == nil && got < sent {
		err = fmt.Errorf("%s has the snapshot of entry %d, not the leader's of entry %d", c.victim.Name, got, sent)
	}
	return err
}

// scheduleExpiry gives the first third of the sessions one deadline, and returns when that has come.
func (c *jobCluster) scheduleExpiry() error {
	c.deadline = time.Now().Add(c.fillTime*2/3 + time.Second)
	at := strconv.FormatInt(c.deadline.UnixMilli(), 10)
	err := harness.Fill(c.lead.Addr, c.sessions/3, func(i int) []string { return []string{"PEXPIREAT", sessions.Express.Key(i), at} })
	if late := time.Since(c.deadline); err == nil && late > 0 {
		return fmt.Errorf("the last deadline was set %v after it had passed", late)
	}
	c.left -= c.sessions / 3
	time.Sleep(time.Until(c.deadline))
	return err
}

func (c *jobCluster) awaitExpiry() error {
	for ; time.Since(c.deadline) < catchUpLimit; time.Sleep(50 * time.Millisecond) {
		keys, err := c.lead.Do("DBSIZE")
		if n, _ := keys.(int64); err != nil || int(n) <= c.left+bystanders {
			return err
		}
	}
	return fmt.Errorf("expired keys remain after %v", catchUpLimit)
}
