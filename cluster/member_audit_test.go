package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/virtual"
)

// auditLog collects the audit lines of all nodes of a test.
type auditLog struct {
	mu    sync.Mutex
	lines []string // each with its action, member, earlier address and outcome
}

func (a *auditLog) Write(text []byte) (int, error) {
	var line struct {
		Audit           bool
		Action, Outcome string
		With            struct {
			Member   string
			Previous any
		}
	}
	if json.Unmarshal(text, &line) != nil || !line.Audit {
		return len(text), nil
	}
	address, _ := line.With.Previous.(string)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lines = append(a.lines, strings.Join(strings.Fields(fmt.Sprintln(line.Action, line.With.Member, address, line.Outcome)), " "))
	return len(text), nil
}

func (a *auditLog) collect(config *Config) { config.Logger = slog.New(slog.NewJSONHandler(a, nil)) }

// want lets the cluster settle, and checks the lines since the last call, in any order.
func (a *auditLog) want(t *testing.T, want ...string) {
	t.Helper()
	time.Sleep(10 * time.Second)
	a.mu.Lock()
	defer a.mu.Unlock()
	slices.Sort(a.lines)
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(a.lines, want) {
		t.Errorf("the audit trail has %q, want %q", a.lines, want)
	}
	a.lines = nil
}

func (a *auditLog) clear() {
	time.Sleep(10 * time.Second)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lines = nil
}

// Each change of the members has one line, and a restart, which replays the log, has none.
func TestMemberChangesAreAudited(t *testing.T) { synctest.Test(t, testMemberChangesAreAudited) }

func testMemberChangesAreAudited(t *testing.T) {
	var log auditLog
	c := newCluster(t, 3, log.collect)
	log.want(t, "cluster|create n1 OK", "version|raise OK", "member|update n1 OK",
		"member|admit n2 OK", "member|promote n2 OK", "member|admit n3 OK", "member|promote n3 OK")

	for i := range c.nodes {
		c.stop(i)
	}
	moved := c.bus[2]
	c.bus[2] = c.newAddress()
	for i := range c.nodes {
		c.start(i)
	}
	log.want(t, "member|update n3 "+moved+" OK")

	c.lead(0)
	c.stop(2)
	config := c.newcomer("n4")
	log.collect(&config)
	c.open(config)
	log.want(t, "member|admit n4 OK", "member|demote n3 OK", "member|promote n4 OK")

	c.eventually(func() error { return c.nodes[1].Forget(t.Context(), "n3") })
	log.want(t, "member|remove n3 OK")
}

// A change that commits after its leader was deposed has its outcome in a line of the next leader.
func TestInheritedChangeIsAudited(t *testing.T) { synctest.Test(t, testInheritedChangeIsAudited) }

func testInheritedChangeIsAudited(t *testing.T) {
	var log auditLog
	c := newCluster(t, 5, log.collect)
	c.lead(0)
	c.stop(4)
	log.clear()
	for host := 2; host <= 4; host++ {
		c.lan.SetCut(true, virtual.Wire{From: fmt.Sprint("10.0.0.", host), To: "10.0.0.1"})
	}
	c.nodes[0].Forget(t.Context(), "n5")
	log.want(t, "member|remove n5 UNCERTAIN", "member|remove n5 OK")
}

func TestRestoreIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log auditLog
		newCluster(t, 1, func(config *Config) {
			log.collect(config)
			config.Seed = func(context.Context) (*fsm.Machine, error) { return seedOf("SET k v") }
		})
		log.want(t, "cluster|restore n1 OK", "version|raise OK", "member|update n1 OK")
	})
}
