//go:build long

package e2e

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

const (
	stormStep    = 450                    // how many dialers join at a time, until the leader throttles
	stormLimit   = 10 * stormStep         // the most dialers
	stormWrites  = 100                    // how many writes follow each step, and the connection of the patient client
	stormTimeout = 500 * time.Millisecond // after which an agent of 0.4.0 abandons a handshake and redials
)

// Clients that redial twice a second ask for more TLS handshakes than the nodes can compute. There is no election, an
// established client and a patient new one are served, and the status warns until a minute after the storm.
func TestHandshakeStorm(t *testing.T) {
	flags, _, err := harness.TLSFlags(t.TempDir())
	must(t, err)
	t.Setenv("GOMAXPROCS", "2") // the nodes of a large machine would keep up
	c := suite.Start(t, flags...)
	var before leadership
	wait.For(t, func() (err error) {
		before, err = leaderOf(c)
		return err
	})
	leader, err := c.Leader()
	must(t, err)
	established := dialTLS(t, leader)
	suite.Do(t, established, "PING")

	ctx, cancel := context.WithCancel(t.Context())
	var dialers sync.WaitGroup
	defer dialers.Wait()
	defer cancel()
	hello, began := clientHello(), time.Now()
	var longest time.Duration
	write := func() {
		for range stormWrites {
			asked := time.Now()
			suite.Do(t, established, "INCR", "writes")
			longest = max(longest, time.Since(asked))
			time.Sleep(10 * time.Millisecond)
		}
	}
	// The number of dialers that overloads a node depends on the speed of the machine.
	size := 0
	for size < stormLimit && !hasDelayedHandshakes(t, leader) {
		for i := range stormStep {
			dialers.Go(func() { redial(ctx, c.Nodes[i%len(c.Nodes)].Addr, hello) })
		}
		size += stormStep
		write()
	}
	if _, err := dialTLS(t, leader).Do("PING"); err != nil {
		need.TooSlow(t, "a patient client got %v", err)
	}
	write()
	cancel()

	t.Logf("the storm of %d dialers lasted %v, and the longest write took %v", size, time.Since(began), longest)
	if longest > time.Second {
		need.TooSlow(t, "a write took %v", longest)
	}
	if after, err := leaderOf(c); err != nil || after != before {
		need.TooSlow(t, "the leader and term went from %v to %v (%v)", before, after, err)
	}
	suite.WaitLog(t, leader, "throttling TLS handshakes")
	awaitAnswer(t, c.Others(leader)[0], "status", 0, leader.Name+" has throttled TLS handshakes")
	awaitMetrics(t, leader, `holdfast_health{cause="handshakes_throttled",level="warning",member="`+leader.Name+`"} 1`,
		"holdfast_tls_handshakes_waiting 0")
	awaitAnswer(t, leader, "status", 0, "Healthy")
}

// hasDelayedHandshakes reports whether the node's metrics count a TLS handshake that throttling has delayed.
func hasDelayedHandshakes(t *testing.T, n *harness.Node) bool {
	t.Helper()
	metrics, err := suite.Fetch("http://"+n.HTTP+"/metrics", http.StatusOK)
	must(t, err)
	return !strings.Contains(metrics, "\nholdfast_tls_handshakes_delayed_total 0\n")
}

// dialTLS connects to a node. The TLS handshake runs with the first command.
func dialTLS(t *testing.T, n *harness.Node) *harness.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addr)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return harness.NewConn(tls.Client(conn, &tls.Config{InsecureSkipVerify: true}))
}

// redial begins a handshake every stormTimeout until ctx ends. It replays one first message, so that the test's own
// cryptography does not take the nodes' processors.
func redial(ctx context.Context, address string, hello []byte) {
	for ctx.Err() == nil {
		next := time.After(stormTimeout)
		conn, err := net.DialTimeout("tcp", address, stormTimeout)
		if err != nil {
			<-next
			continue
		}
		conn.Write(hello)
		<-next
		conn.Close()
	}
}

// clientHello returns the first message of a TLS handshake. It asks for the costliest curve, so that few connections
// overload a node.
func clientHello() []byte {
	near, far := net.Pipe()
	defer far.Close()
	go tls.Client(near, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.CurveP521}}).Handshake()
	hello := make([]byte, 1<<14)
	n, _ := far.Read(hello)
	return hello[:n]
}
