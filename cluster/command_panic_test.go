package cluster

import (
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"

	"holdfast/fsm"
)

// A command whose handler panics ends no node. Its client gets an error, nothing is changed, every
// node raises the alarm, and all go on alike, also after a restart that applies the entry again.
func TestCommandPanics(t *testing.T) { synctest.Test(t, testCommandPanics) }

func testCommandPanics(t *testing.T) {
	row, err := fsm.Lookup([][]byte{[]byte("APPEND")})
	if err != nil {
		t.Fatal(err)
	}
	original := row.Run
	row.Run = func(tx *fsm.Tx, args [][]byte) (fsm.Reply, error) {
		original(tx, args)
		panic("planted")
	}
	t.Cleanup(func() { row.Run = original }) // after the nodes have stopped
	log := new(logged)
	c := newCluster(t, 3, func(config *Config) {
		config.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(log, testLog()), nil))
	})
	c.write(0, "SET k right")
	const want = "-ERR internal error in 'append': the command was undone\r\n"
	for i := range c.nodes {
		if got := c.write(i, "APPEND k wrong"); got != want {
			t.Errorf("at n%d: got %q, want %q", i+1, got, want)
		}
	}
	check := func() {
		t.Helper()
		for i, n := range c.nodes {
			if got := c.read(i, "GET k"); got != "$5\r\nright\r\n" {
				t.Errorf("n%d has %q", i+1, got)
			}
			c.eventually(func() error { // a follower may be behind
				if got := n.Status().Counts.Panics; got != 3 {
					return fmt.Errorf("n%d counts %d panics, want 3", i+1, got)
				}
				if alarm := fmt.Sprintf("node=n%d command=append", i+1); log.count(alarm) == 0 {
					return fmt.Errorf("the log has no line with %q", alarm)
				}
				return nil
			})
		}
		c.same()
	}
	check()
	for i := range c.nodes {
		c.stop(i)
	}
	log = new(logged) // the nodes write to it from their start on
	for i := range c.nodes {
		c.start(i)
	}
	c.ready()
	check()
}
