//go:build long

package e2e

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"holdfast/cluster/health"
	"holdfast/test/internal/delay"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// diagnosedFaults are the faults of TestBlindDiagnosis. Each function injects one, and returns the diagnoses that are right.
var diagnosedFaults = []struct {
	name   string
	inject func(*patient) []diagnosis
}{
	{"none", (*patient).hiccup},
	{"slow disks", (*patient).slowDisks},
	{"slow disks while idle", (*patient).slowIdleDisks},
	{"one slow disk", (*patient).slowDisk},
	{"slow links", (*patient).slowLinks},
	{"one slow link", (*patient).slowLink},
	{"starved processors", (*patient).starve},
	{"expensive scripts", (*patient).runExpensiveScripts},
	{"expensive reads", (*patient).runExpensiveReads},
	{"flood", (*patient).flood},
	{"huge values", (*patient).writeHugeValues},
	{"full agent", (*patient).fillAgent},
	{"silent agent", (*patient).silenceAgent},
	{"agent of another cluster", (*patient).strandAgent},
	{"agent with a refused login", (*patient).lockAgentOut},
	{"agent without its socket", (*patient).removeAgentSocket},
	{"agent without descriptors", (*patient).takeAgentDescriptors},
	{"paused agent", (*patient).pauseAgent},
}

// hiccup adds what must not count as a fault: more load, a blocked client, a single slow sync at every node, a client
// with a wrong password, and an agent that comes and goes.
func (p *patient) hiccup() []diagnosis {
	p.agent.Do("AUTH", "shop", "wrong")
	must(p.T, suite.StartAgent(p.T, p.Cluster, 2).Stop())
	p.send(p.anyServer(), "shop", 8, []string{"SET", "page", "view"}, []string{"GET", "page"})
	p.send(p.anyServer(), "shop", 1, []string{"BLPOP", "jobs", "0"})
	p.delayDisks(time.Second, p.Nodes...)
	time.Sleep(time.Second)
	p.delayDisks(0, p.Nodes...)
	return nil
}

func (p *patient) delayDisks(by time.Duration, nodes ...*harness.Node) {
	for _, n := range nodes {
		p.disks[n].SetDelay(by)
	}
}

func (p *patient) slowDisks() []diagnosis {
	p.delayDisks(p.between(100, 400), p.Nodes...)
	return []diagnosis{{Cause: health.DisksSlow}}
}

// slowIdleDisks stops the load, and stays away until the nodes have noticed by themselves, because the status makes a write.
func (p *patient) slowIdleDisks() []diagnosis {
	p.stopLoad()
	right := p.slowDisks()
	for _, n := range p.Nodes {
		suite.WaitLog(p.T, n, "this node is slow")
	}
	return right
}

func (p *patient) slowDisk() []diagnosis {
	n := p.anyNode()
	p.delayDisks(p.between(100, 400), n)
	return []diagnosis{{Cause: health.MemberSlow, Node: n.Name}}
}

func (p *patient) slowLinks() []diagnosis {
	oneWay := p.between(25, 120)
	for _, proxy := range p.proxies {
		proxy.SetExtra(func(net.Conn) time.Duration { return oneWay })
	}
	return []diagnosis{{Cause: health.NetworkSlow}}
}

func (p *patient) slowLink() []diagnosis {
	ends, oneWay := p.Others(p.anyNode()), p.between(50, 120)
	for i, n := range ends {
		other := ends[1-i].PID()
		p.proxies[n].SetExtra(func(client net.Conn) time.Duration {
			if isOther, _ := delay.OpenedBy(client, other); isOther { // after an error the connection is closed anyway
				return oneWay
			}
			return 0
		})
	}
	return []diagnosis{{Cause: health.LinkSlow, Node: ends[0].Name}}
}

// starve lets the nodes run for only a small part of each period, as a CPU quota does.
func (p *patient) starve() []diagnosis {
	stopped := p.between(150, 300)
	signal := func(s syscall.Signal, lasts time.Duration) {
		for _, n := range p.Nodes {
			n.Signal(s) // a node that has ended fails the diagnosis
		}
		time.Sleep(lasts)
	}
	p.repeat(func() {
		signal(syscall.SIGSTOP, stopped)
		signal(syscall.SIGCONT, 20*time.Millisecond)
	})
	return []diagnosis{{Cause: health.ProcessorSlow}}
}

// greedyUser creates an ACL user with a random name.
func (p *patient) greedyUser() string {
	name := fmt.Sprint("app", p.dice.IntN(1000))
	p.addUser(name)
	return name
}

// escalate calls add now, and again whenever the status has named nothing for a while, because the load that slows a
// cluster depends on the machine.
func (p *patient) escalate(add func()) {
	p.worsen = add
	add()
}

func (p *patient) runExpensiveScripts() []diagnosis {
	user, at, loops := p.greedyUser(), p.anyServer(), 2_000_000+p.dice.IntN(2_000_000)
	script := fmt.Sprintf("local n = 0 for i = 1, %d do n = n + i %% 7 end return redis.call('incr', KEYS[1])", loops)
	p.escalate(func() { p.send(at, user, 2, []string{"EVAL", script, "1", "runs"}) })
	return []diagnosis{{Cause: health.ProcessorSlow, User: user}}
}

func (p *patient) runExpensiveReads() []diagnosis {
	user := p.greedyUser()
	p.escalate(func() {
		members := []string{"SADD", "large"}
		for range 80_000 + p.dice.IntN(40_000) {
			members = append(members, fmt.Sprint(p.dice.Uint32()))
		}
		suite.MustDo(p.T, p.Nodes[0], members...)
	})
	p.send(p.anyServer(), user, 2, []string{"SORT_RO", "large", "ALPHA", "LIMIT", "0", "1"})
	return []diagnosis{{Cause: health.ProcessorSlow, User: user}}
}

// flood sends long pipelines to a node. An agent would hold them back, so that the cluster stays fast.
func (p *patient) flood() []diagnosis {
	user, at, pipeline := p.greedyUser(), p.anyNode(), make([][]string, 1000)
	for i := range pipeline {
		pipeline[i] = []string{"SET", fmt.Sprint("flood:", i), "value"}
	}
	p.escalate(func() { p.send(at, user, 100+p.dice.IntN(50), pipeline...) })
	return p.anyResourceOf(user)
}

// writeHugeValues begins at a node or the agent. It escalates at a node, because an agent limits the large commands in flight.
func (p *patient) writeHugeValues() []diagnosis {
	user, at := p.greedyUser(), p.anyServer()
	set := []string{"SET", "huge", strings.Repeat("x", 8<<20+p.dice.IntN(4<<20))}
	p.escalate(func() {
		p.send(at, user, 8, set)
		at = p.anyNode()
	})
	return p.anyResourceOf(user)
}

// anyResourceOf returns the diagnoses that name a user, for a load whose bottleneck depends on the machine.
func (*patient) anyResourceOf(user string) []diagnosis {
	return []diagnosis{{Cause: health.ProcessorSlow, User: user}, {Cause: health.DisksSlow, User: user}, {Cause: health.NetworkSlow, User: user}}
}

// fillAgent opens connections to the agent and keeps them, as an application with a leak does.
func (p *patient) fillAgent() []diagnosis {
	var leaked []*harness.Conn
	p.Cleanup(func() {
		for _, c := range leaked {
			c.Close()
		}
	})
	for range agentMaxClients + 1 + p.dice.IntN(20) {
		c, err := p.agent.Dial()
		must(p.T, err)
		leaked = append(leaked, c)
		c.Do("PING") // the last ones are refused
	}
	return []diagnosis{{Cause: health.AgentFull}}
}

// silenceAgent freezes the agent, which keeps its connections open.
func (p *patient) silenceAgent() []diagnosis {
	must(p.T, p.agent.Pause())
	return []diagnosis{{Cause: health.AgentSilent}}
}
