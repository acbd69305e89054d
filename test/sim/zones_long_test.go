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
