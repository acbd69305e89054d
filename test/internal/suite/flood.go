package suite

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

// MemoryIsFull is the reply of Redis to a command that needs memory.
const MemoryIsFull = harness.Error("OOM command not allowed when used memory > 'maxmemory'.")

// Flood has a client at each node. They store keys with a TTL of a day.
type Flood struct {
	Cluster  *harness.Cluster
	Value    string
	Pipeline int // commands that are sent together
	Next     int // key of each client
}

// Command returns the command with which a client stores its i-th key.
func (f *Flood) Command(client, i int) []string {
	return []string{"SET", fmt.Sprintf("flood:%d:%021d", client, i), f.Value, "EX", "86400"}
}

// Store stores new keys, count at each node. It returns how many were refused because memory is full,
// and how long a GET took meanwhile (median). Any other error ends the test.
func (f *Flood) Store(t *testing.T, count int) (refused int, wait time.Duration) {
	t.Helper()
	over, read := make(chan struct{}), make(chan error)
	var waits []time.Duration
	go func() {
		var err error
		waits, err = f.read(over)
		read <- err
	}()
	refusals, failed := make([]int, len(f.Cluster.Nodes)), make([]error, len(f.Cluster.Nodes))
	var clients sync.WaitGroup
	for client := range f.Cluster.Nodes {
		clients.Go(func() { refusals[client], failed[client] = f.write(client, count) })
	}
	clients.Wait()
	close(over)
	f.Next += count
	for _, err := range append(failed, <-read) {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range refusals {
		refused += n
	}
	slices.Sort(waits)
	return refused, waits[len(waits)/2]
}

// write is what one client does.
func (f *Flood) write(client, count int) (refused int, err error) {
	node := f.Cluster.Nodes[client]
	conn, err := node.Dial()
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	for first := f.Next; first < f.Next+count; first += f.Pipeline {
		var commands [][]string
		for i := first; i < min(first+f.Pipeline, f.Next+count); i++ {
			commands = append(commands, f.Command(client, i))
		}
		replies, err := conn.Pipeline(commands...)
		if err != nil {
			return refused, fmt.Errorf("SET at %s: %w", node, err)
		}
		for _, reply := range replies {
			switch reply {
			case "OK":
			case MemoryIsFull:
				refused++
			default:
				return refused, fmt.Errorf("SET at %s: %v", node, reply)
			}
		}
	}
	return refused, nil
}

// read measures how long a GET takes, at each node in turn.
func (f *Flood) read(over chan struct{}) (waits []time.Duration, err error) {
	var conns []*harness.Conn
	for _, n := range f.Cluster.Nodes {
		conn, err := n.Dial()
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	for {
		for _, conn := range conns {
			began := time.Now()
			if _, err := conn.Do("GET", f.Command(0, 0)[1]); err != nil {
				return nil, fmt.Errorf("GET: %w", err)
			}
			waits = append(waits, time.Since(began))
		}
		select {
		case <-over:
			return waits, nil
		case <-time.After(time.Millisecond):
		}
	}
}

// RestartFull restarts all nodes. They have to come back with the same keys.
func RestartFull(t *testing.T, c *harness.Cluster) {
	t.Helper()
	Agree(t, c)
	state := func() string {
		return fmt.Sprint(MustDo(t, c.Nodes[0], "DBSIZE"), " keys, ", MustDo(t, c.Nodes[0], "DEBUG", "DIGEST"))
	}
	before := state()
	for _, n := range c.Nodes {
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	Agree(t, c)
	if after := state(); after != before {
		t.Errorf("after a restart the nodes have %s, before it they had %s", after, before)
	}
}

var FloodValue = strings.Repeat("v", 300)
