package durable

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"holdfast/test/internal/delay"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// redis is a primary of Redis or Valkey, and two replicas. Each syncs its append-only file before it replies.
type redis struct {
	processes // the primary is the first
	program   string
	nagle     string // a warning, if Nagle's algorithm may delay the replicas
}

func newRedis(program string) Store { return &redis{program: program} }

func (r *redis) Start(dir string, count int) error {
	flags := []string{
		"--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0",
		"--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0",
	}
	for i := range 3 {
		n, err := harness.StartRedisOf(r.program, filepath.Join(dir, strconv.Itoa(i)), flags...)
		if err != nil {
			return err
		}
		r.processes = append(r.processes, n)
		if i == 0 {
			host, port, _ := net.SplitHostPort(n.Addr)
			flags = append(flags, "--replicaof", host, port)
		}
	}
	err := r.awaitReplicas()
	if err != nil {
		return err
	}
	// Valkey 9.1 leaves Nagle's algorithm on at a replica, which holds an acknowledgement back for up to 40 ms.
	for _, replica := range r.processes[1:] {
		err = setNoDelay(replica.PID())
		if err != nil {
			r.nagle = fmt.Sprintf(", NOT AT ITS BEST without TCP_NODELAY (%v)", err)
		}
	}
	err = sessions.Express.Fill(r.processes[0].Addr, count)
	if err != nil {
		return err
	}
	return r.awaitReplicas()
}

// awaitReplicas returns when both replicas have synced all that the primary has.
func (r *redis) awaitReplicas() error {
	c, err := r.processes[0].Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	return wait.Within(wait.Timeout, func() error {
		replies, err := c.Pipeline([]string{"SET", "replicated", "yes"}, []string{"WAITAOF", "1", "2", "1000"})
		if err == nil && fmt.Sprint(replies) != "[OK [1 2]]" {
			err = fmt.Errorf("the replicas do not sync: %v", replies)
		}
		return err
	})
}

// Leader leaves the count of the disks to the client, which checks each reply to WAITAOF.
func (r *redis) Leader() (string, error) {
	info, err := r.processes[0].Info("replication")
	if err == nil && info["connected_slaves"] != "2" {
		err = fmt.Errorf("the primary has %s replicas, not 2", info["connected_slaves"])
	}
	return r.processes[0].Addr, err
}

func (r *redis) Setups(addr string, l Load) (all []Setup) {
	connections, intervals := []int{l.InFlight}, promptIntervals
	if l.Style == Batched {
		connections, intervals = []int{1, 2}, promptIntervals[:2] // no other client's WAITAOF prompts the replicas
	}
	for _, s := range setups(l, false, func() (conn, error) { return dialRedis(addr, true) }, connections...) {
		for _, interval := range intervals {
			s.beside = func(ctx context.Context) error { return prompt(ctx, r.processes[1:], interval) }
			s.note = fmt.Sprintf(", a prompt every %v%s", interval, r.nagle)
			all = append(all, s)
		}
	}
	return all
}

// promptIntervals trade the wait for an acknowledgement against the processor time that the prompts take.
var promptIntervals = []time.Duration{200 * time.Microsecond, time.Millisecond, 5 * time.Millisecond}

// prompt makes replicas report their synced offset at an interval, until ctx ends. A replica answers the question of WAITAOF
// before it has synced, and otherwise reports again only at the next question or after up to a second.
func prompt(ctx context.Context, replicas processes, interval time.Duration) error {
	timer, err := delay.NewTimer()
	if err != nil {
		return err
	}
	defer timer.Close()
	var conns []*harness.Conn
	for _, n := range replicas {
		c, err := n.Dial()
		if err != nil {
			return err
		}
		defer c.Close()
		conns = append(conns, c)
	}
	for err == nil && ctx.Err() == nil {
		err = timer.SleepUntil(time.Now().Add(interval))
		for _, c := range conns {
			err = cmp.Or(err, c.Send("REPLCONF", "GETACK", "*")) // it has no reply
		}
	}
	return err
}
