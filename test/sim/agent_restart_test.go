package sim

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// restartAgent is `systemctl restart` without the start of a process, and without a backlog.
func (s *street) restartAgent() {
	passed, err := s.agent.server.Detach(10 * time.Second)
	if err != nil {
		s.find("detach: %v", err)
	}
	s.agent.nodes.Close()
	s.agent = s.startAgent(s.agent.ip, passed...)
}

// countWithoutWaiting shares a connection among many commands, as Node.js does, so that batches overlap. Each must run once and in
// order. stop returns the longest wait for a reply.
func (s *street) countWithoutWaiting(key string) (stop func() time.Duration) {
	c := s.dial(s.agent.ip)
	var stopped atomic.Bool
	sent := make(chan time.Time, 100_000)
	go func() {
		for !stopped.Load() && !s.Failed() {
			fmt.Fprintf(c.nc, "INCR %s\r\nGET %[1]s\r\n", key)
			sent <- time.Now()
			time.Sleep(7 * time.Millisecond)
		}
		close(sent)
	}()
	result := make(chan time.Duration)
	go func() {
		var longest time.Duration
		count := 0
		for at := range sent {
			if s.Failed() {
				break
			}
			count++
			for range 2 {
				if got, err := c.within(time.Minute); got != fmt.Sprint(count) {
					s.fail("a wrong reply", "got %q, %v, want %d", got, err, count)
				}
			}
			longest = max(longest, time.Since(at))
		}
		c.close()
		result <- longest
	}()
	return func() time.Duration {
		stopped.Store(true)
		return <-result
	}
}

// Other clients begin slow commands at any moment of a restart, with and without a login, while the node stalls briefly.
func TestAgentRestartBesideRandomClients(t *testing.T) {
	inputs := []string{"WAIT 9 0", "WAIT 9 700", "BLPOP jobs 0", "WATCH k", strings.Repeat("WAIT 9 60\r\n", 99), strings.Repeat("WATCH k\r\n", 400)}
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.network.SetLatencyRange(2*time.Millisecond, 3*time.Millisecond)
		for round := range need.Count(3, 60) {
			stop := o.countWithoutWaiting(fmt.Sprint("count", round))
			others := []*respClient{o.dialShop(), o.dialShop(), o.dial(o.agent.ip), o.dial(o.agent.ip)}
			var plan []string
			for _, c := range others {
				input, at := inputs[o.dice.IntN(len(inputs))], time.Duration(o.dice.IntN(100<<o.dice.IntN(6)))*time.Millisecond
				plan = append(plan, fmt.Sprintf("%.12q at %v", input, at))
				time.AfterFunc(at, func() { fmt.Fprint(c.nc, input+"\r\n") })
			}
			time.Sleep(100 * time.Millisecond)
			if o.dice.IntN(2) == 0 {
				node := o.nodeOfAgent()
				node.pause()
				time.AfterFunc(260*time.Millisecond, node.resume)
			}
			o.restartAgent()
			if pause := stop(); pause >= time.Second {
				o.t.Errorf("the pause was %v beside %v", pause, plan)
			}
			for _, c := range others {
				c.close()
			}
			time.Sleep(10 * time.Second)
		}
	})
}

// The first command ends while the agent stops, and the second would block for ever.
func TestAgentRestartEndsLateBlockingCommand(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		fmt.Fprint(o.dial(o.agent.ip).nc, "BLPOP jobs 0\r\nBLPOP jobs 0\r\n")
		time.Sleep(time.Second)
		time.AfterFunc(5*time.Millisecond, func() { o.operate("RPUSH jobs 1") })
		o.restartAgent() // fails if the drain times out
	})
}

// Without a successor, the second command runs at the agent that stops.
func TestAgentStopEndsLateBlockingCommand(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		fmt.Fprint(o.dial(o.agent.ip).nc, "BLPOP jobs 0\r\nBLPOP jobs 0\r\n")
		time.Sleep(time.Second)
		time.AfterFunc(5*time.Millisecond, func() { o.operate("RPUSH jobs 1") })
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := o.agent.server.Shutdown(ctx); err != nil {
			o.find("shutdown: %v", err)
		}
	})
}

// What a client sends behind a slow command is read ahead, and passes with the connection.
func TestAgentRestartKeepsInputReadAhead(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		c := o.dial(o.agent.ip).send("WAIT", "9", "3000")
		time.Sleep(100 * time.Millisecond)
		c.send("INCR", "count")
		o.restartAgent()
		c.within(time.Second)
		o.want(c, "PING", ":1")
	})
}

// A new agent learns the setting only after it has taken the connections.
func TestAgentRestartKeepsIdleTimeout(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		c := o.dial(o.agent.ip)
		o.want(c, "CONFIG SET timeout 5", "+OK")
		o.restartAgent()
		time.Sleep(7 * time.Second)
		o.want(c, "PING", "-BROKEN")
	})
}

// A package restarts a node and an agent on one host together. Distance makes the batches overlap.
func TestAgentRestartInFailover(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.network.SetLatencyRange(2*time.Millisecond, 10*time.Millisecond)
		stop := o.countWithoutWaiting("count")
		for range need.Count(4, 60) {
			time.Sleep(2 * time.Second)
			leader := o.leader().setupNow().ip
			time.AfterFunc(time.Duration(o.dice.IntN(200))*time.Millisecond, func() {
				for _, h := range o.hosts {
					o.network.SetCut(true, virtual.Wire{From: leader, To: h.setupNow().ip})
				}
			})
			time.Sleep(100 * time.Millisecond)
			o.restartAgent()
			time.Sleep(2 * time.Second)
			o.network.Repair()
		}
		stop()
	})
}

// A new agent registers through a node that may still take the frozen one for the leader.
func TestAgentStartsWhileLeaderFreezes(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.agent.close()
		o.leader().pause()
		defer o.Repair()
		begun := time.Now()
		o.agent = o.startAgent(o.agent.ip)
		o.want(o.dial(o.agent.ip), "INCR count", ":1")
		if took := time.Since(begun); took > 2*time.Second {
			o.t.Errorf("the first write took %v", took)
		}
	})
}

func TestAgentRestartBesideFrozenFollower(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		stop := o.countWithoutWaiting("count")
		time.Sleep(time.Second)
		for _, h := range o.others(o.leader()) {
			if h != o.nodeOfAgent() {
				h.pause()
				break
			}
		}
		defer o.Repair()
		o.restartAgent()
		if pause := stop(); pause >= time.Second {
			o.t.Errorf("the pause was %v", pause)
		}
	})
}
