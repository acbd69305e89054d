//go:build long

package compat

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// agentMemory, in bytes, is what the manual asks for an agent.
const agentMemory = 256_000_000

// sessionKey is as long as those of Django's sessions.
var sessionKey = strings.Repeat("k", 64)

// writesFirst sends a whole pipeline before it reads, as redis-py does.
var writesFirst = behaviour{WriteSize: 64 << 10, ReadSize: 64 << 10}

// The largest pipelines that the manual guarantees get the replies of Redis over each kind of connection.
func TestLargestPipelines(t *testing.T) {
	need.ReferenceRedis(t)
	redis := endpoint{network: "tcp", process: suite.StartRedis(t)}
	redis.address = redis.process.Addr
	endpoints := startEndpoints(t)
	value := strings.Repeat("v", 500)
	var gets, increments, sets, transaction pipeline
	gets.add(0, "SET", sessionKey, value)
	increments.add(0, "SET", sessionKey, "0")
	for range 1_000_000 {
		gets.add(0, "GET", sessionKey)
		increments.add(0, "INCR", sessionKey)
	}
	for range 200_000 { // more than a connection's backlog
		sets.add(0, "SET", sessionKey, value)
	}
	transaction.add(0, "MULTI")
	for range 350_000 {
		transaction.add(0, "SET", "k", value+value)
	}
	transaction.add(0, "EXEC")

	for _, test := range []struct {
		name string
		pipeline
		fitsAgentMemory bool
	}{{"GET", gets, true}, {"INCR", increments, true}, {"SET", sets, true}, {"transaction", transaction, false}} {
		want, err := writesFirst.converse(redis, test.pipeline)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range endpoints {
			begun := time.Now()
			if got, err := writesFirst.converse(e, test.pipeline); err != nil || got != want {
				t.Errorf("%s, %s: got %v and the error %v, want %v", test.name, e.name, got, err, want)
			}
			t.Logf("%s, %s: %v, with a peak of %d MB", test.name, e.name, time.Since(begun).Round(time.Millisecond), peakMemory(t, e.process)/1e6)
		}
		if peak := peakMemory(t, endpoints[0].process); test.fitsAgentMemory && peak > agentMemory {
			t.Errorf("%s: the agent took %d bytes", test.name, peak)
		}
	}
}

// Clients that send without end and never read are closed, and cost an agent neither its memory nor its other clients.
func TestDeadlockedClientsFitAgent(t *testing.T) {
	for _, test := range []struct {
		clients, valueBytes int
		gap                 time.Duration // between two clients
	}{{1, 500, 0}, {20, 500, 0}, {200, 500, 0}, {200, 50_000, 0}, {200, 500, 20 * time.Millisecond}, {200, 50_000, 20 * time.Millisecond}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			endpoints := startEndpoints(t)
			agent := endpoints[0].process
			suite.MustDo(t, agent, "SET", sessionKey, strings.Repeat("v", test.valueBytes))
			input := bytes.Repeat(harness.AppendCommand(nil, "GET", sessionKey), 500)
			stuck := make([]time.Duration, test.clients)
			var clients sync.WaitGroup
			for i := range test.clients {
				nc, err := endpoints[2*(i%2)].dial(0)
				if err != nil {
					t.Fatal(err)
				}
				clients.Go(func() { stuck[i] = sendUntilClosed(nc, input) })
				suite.MustDo(t, agent, "INCR", "modest")
				time.Sleep(test.gap)
			}
			clients.Wait()
			peak, longest := peakMemory(t, agent), slices.Max(stuck)
			t.Logf("the agent took %d MB, and closed the last client %v after its last write", peak/1e6, longest)
			if peak > agentMemory {
				t.Errorf("the agent took %d bytes", peak)
			}
			if longest > 5*time.Second && test.clients <= 20 { // more wait for their turn before they are deadlocked
				need.TooSlow(t, "a client was stuck for %v", longest)
			}
			suite.WaitLog(t, agent, "pipeline backlog limit")
		})
	}
}

// sendUntilClosed repeats input, and returns how long the write was blocked that failed.
func sendUntilClosed(nc net.Conn, input []byte) time.Duration {
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	for {
		begun := time.Now()
		if _, err := nc.Write(input); err != nil {
			return time.Since(begun)
		}
	}
}

// peakMemory returns the most resident memory that a process has had, in bytes.
func peakMemory(t *testing.T, n *harness.Node) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	if err != nil {
		t.Fatal(err)
	}
	kilobytes, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	return kilobytes << 10
}
