//go:build long

package migrate

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// A switch has left the source behind, and then the cluster loses its keys or its record. An operator runs subcommands at random,
// and takes any advice but that to override a refusal. The source must stay shut, and both sides must keep what they have.
func TestAdviceAvoidsStaleSource(t *testing.T) {
	gates := map[string]func(*stage){
		"closed": func(s *stage) { s.migrate("switch", "--hold", "1m").succeeds("Switched") },
		"held": func(s *stage) {
			dying, _ := s.stall([]string{"\r\nclosed "}, "switch", "--hold", "1m")
			dying.Process.Kill()
		},
	}
	mishaps := map[string]func(*stage){
		"restored": (*stage).restore,
		"replaced": func(s *stage) { s.replaceCluster() },
		"flushed":  func(s *stage) { suite.MustDo(s.T, s.cluster.Nodes[0], "FLUSHALL") },
	}
	seed := harness.Seed(t)
	for gate, switchOver := range gates {
		for mishap, strike := range mishaps {
			t.Run(gate+", "+mishap, func(t *testing.T) {
				s := newProxiedStage(t, startNode)
				s.dial(s.redis).says("MSET ended x a x b x", "OK", "PING", "PONG")
				s.migrate("start").succeeds()
				switchOver(s)
				s.dial(s.cluster.Nodes[0]).says("DEL ended", "1", "SET new x", "OK", "PING", "PONG")
				strike(s)
				s.wander(rand.New(rand.NewPCG(seed, 0)))
			})
		}
	}
}

var advisedSubcommand = regexp.MustCompile(`holdfast migrate (check|start|switch|back|abort|status)`)

// wander runs all subcommands in random orders, each followed by what it advises.
func (s *stage) wander(dice *rand.Rand) {
	keys := func(n *harness.Node) string { return fmt.Sprint(suite.MustDo(s.T, n, "MGET", "ended", "new", "a")) }
	node := s.cluster.Nodes[0]
	authoritative, stale := keys(node), keys(s.redis)
	names := []string{"check", "start", "switch", "back", "abort", "status"}
	for range 2 {
		dice.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			s.follow(name, dice.IntN(4) > 0, 3)
			if gotAuthoritative, gotStale := keys(node), keys(s.redis); gotAuthoritative != authoritative || gotStale != stale {
				s.Fatalf("the cluster has %s and the source %s, want %s and %s", gotAuthoritative, gotStale, authoritative, stale)
			}
		}
		agent := s.agent(1) // only now, because it would keep abort from being tried
		if reply, err := agent.Do("GET", "ended"); reply != nil || err != nil && !strings.Contains(err.Error(), "out of date") {
			s.Fatalf("an agent answers %v, %v for a session that has ended", reply, err)
		}
		agent.Kill()
	}
}

// follow runs a subcommand, and then does what it says, down to some depth.
func (s *stage) follow(name string, withSource bool, depth int) {
	from := s.from
	if !withSource {
		s.from = nil
	}
	out := s.migrate(name).result()
	s.from = from
	s.Logf("%s: %s", name, out)
	if strings.Contains(out, "delete") && strings.Contains(out, "key holdfast:move") {
		suite.MustDo(s.T, s.redis, "DEL", "holdfast:move")
	}
	for _, advice := range advisedSubcommand.FindAllStringSubmatch(out, -1) {
		if depth > 0 {
			s.follow(advice[1], true, depth-1)
		}
	}
}

// The gate is in one database, and another URL would look for it in another.
func TestStaleSourceUnderOtherURL(t *testing.T) {
	for _, urls := range [][2]string{{"", "/3"}, {"/3", ""}} {
		s := newSmallStage(t)
		whole := s.from[0]
		s.dial(s.redis).says("SELECT 3", "OK", "SET ended x", "OK", "PING", "PONG")
		s.from = []string{whole + urls[0]}
		s.switchOver()
		s.replaceCluster()
		s.from = []string{whole + urls[1]}
		s.migrate("start").fails("out of date since a switch to another cluster")
		s.dial(s.redis).says("SELECT 5", "OK", "SET k x", "OK", "PING", "PONG")
		s.from = []string{whole + "/5"}
		s.migrate("start").succeeds("Copied 1 key")
	}
}

// A source that falls back to its state after an earlier switch is older than the copy, although it lacks no key.
func TestSourceFallsBackToEarlierSwitch(t *testing.T) {
	s := newSmallStage(t)
	c := s.dial(s.agent(1))
	c.says("MSET ended x k x", "OK")
	s.switchOver()
	suite.MustDo(t, s.redis, "SAVE")
	c.says("DEL ended", "1")
	s.goBack()
	s.migrate("start").succeeds()
	s.restart(s.redis)
	for _, name := range []string{"status", "check", "start", "switch", "abort"} {
		s.migrate(name).fails("returned to its state at an earlier switch", "--discard")
	}
	c.says("GET ended", "-returned to its state at an earlier switch")
	s.migrate("start", "--discard").succeeds("Copied 2 keys")
	c.says("GET ended", "x")
}

// The advice for a source that has lost keys must not send them to a Redis that was named by mistake.
func TestAdviceSparesStranger(t *testing.T) {
	s := newSmallStage(t)
	s.dial(s.agent(1)).says("SET k x", "OK")
	s.switchOver()
	s.goBack()
	s.from = []string{"redis://" + suite.StartRedis(t).Addr}
	if out := s.migrate("abort").ends(false, "a copy of another Redis", "name that Redis"); strings.Contains(out, "import") {
		t.Errorf("abort advises an import:\n%s", out)
	}
}

// An agent that has seen the switch stays away from the source after a restore, although the source has lost its gate.
func TestAgentRemembersSwitch(t *testing.T) {
	s := newSmallStage(t)
	a, answers := s.readiness(s.firstAgent)
	c, node := s.dial(a), s.cluster.Nodes[0]
	c.says("SET ended x", "OK")
	s.switchOver()
	c.says("DEL ended", "1")
	s.dial(s.redis).says("DEL holdfast:move", "1", "PING", "PONG")
	s.migrate("status").fails("which recorded the switch")

	file := s.backUp()
	node.Kill()
	restored := node.With("--restore-from", file)
	if err := errors.Join(node.Wipe(), restored.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { restored.Kill() })
	answers("remove --migrate-from")
	c.says("GET ended", "-out of date")
}
