//go:build long

package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A node that has caught up by a snapshot cannot tell which messages of scripts it has skipped. An agent with subscribers that moves
// there within a minute therefore fails over again, which its subscribers do not notice. It moves there for good later.
func TestMoveAfterSnapshot(t *testing.T) {
	inZones(t, func(s *street) {
		subscriber := s.logIn()
		defer subscriber.close()
		s.want(subscriber, "subscribe chat 1", "SUBSCRIBE", "chat")
		publish := func(text string, command ...string) {
			s.admin(command...)
			if got, err := subscriber.within(deadline); got != "message chat "+text {
				s.find("the subscriber gets %q, %v; want %q", got, err, text)
			}
		}
		publish("first", "EVAL", "return redis.call('PUBLISH', 'chat', 'first')", "0")

		lagging := s.others(s.leader())[0]
		lagging.kill(false)
		for range 300 {
			s.admin("SET", "k", strings.Repeat("v", 4<<10))
			time.Sleep(10 * time.Millisecond)
		}
		s.Repair()
		s.Ready()
		s.place(s.agent.ip, acrossZones, lagging)
		for n := range 180 {
			publish(fmt.Sprint(n), "PUBLISH", "chat", fmt.Sprint(n))
			time.Sleep(time.Second)
		}
		health := s.agent.nodes.Health()
		if health.Node != lagging.name || health.Failovers == 0 || s.unexplainedFailovers() != 0 {
			s.find("want the agent at %s, and failovers only for its snapshot: %+v", lagging, health)
		}
	})
}

// The agent does not move to the nearest node while that would serve it worse, and does afterwards.
func TestAgentAvoidsUnfitNode(t *testing.T) {
	for name, spoil := range map[string]func(*street, *host) (repair func()){
		"cut off from the leader": func(s *street, h *host) func() {
			s.setCut(true, "split", []*host{h})
			return s.network.Repair
		},
		"with a full disk": func(s *street, h *host) func() {
			h.setFull(true)
			s.admin("SET", "k", strings.Repeat("v", 100<<10))
			return func() { h.setFull(false) }
		},
		"close to maxclients": func(s *street, h *host) func() {
			s.admin("CONFIG", "SET", "maxclients", "100")
			idle := &crowd{}
			for range 91 {
				c := s.dial(h.setupNow().ip)
				s.want(c, "OK", "AUTH", adminPassword)
				idle.conns = append(idle.conns, c)
			}
			return idle.stop
		},
	} {
		t.Run(name, func(t *testing.T) {
			inZones(t, func(s *street) {
				near := s.others(s.leader())[0]
				repair := spoil(s, near)
				s.place(s.agent.ip, acrossZones, near)
				before := s.agent.nodes.Health().Moves
				time.Sleep(40 * time.Second)
				if h := s.agent.nodes.Health(); h.Moves > before {
					s.find("the agent has moved: %+v", h)
				}
				repair()
				s.awaitAgentAt(near)
			})
		})
	}
}
