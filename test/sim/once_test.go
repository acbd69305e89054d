package sim

import (
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// What becomes of the first attempt of a command.
const (
	lostRequest = "the request is lost"
	lostReply   = "the reply is lost"
	lateRequest = "the request arrives after later commands"
	frozenNode  = "the node freezes until after later commands"
)

var onceFaults = []string{lostRequest, lostReply, lateRequest, frozenNode}

// interference is what an operator changes between two attempts.
type interference struct {
	command string
	refusal string // is in the reply to a command that this keeps from running
}

var (
	noInterference = interference{"PING", ""}
	lostPermission = interference{"ACL SETUSER shop -@all", "NOPERM"}
	deletedUser    = interference{"ACL DELUSER shop", "WRONGPASS"}
	interferences  = []interference{noInterference, lostPermission, deletedUser, {"CONFIG SET maxmemory 1", "OOM"},
		{"ACL SETUSER shop resetkeys resetchannels", "NOPERM"}, {"CONFIG SET proto-max-bulk-len 1mb", ""},
		{"POLICY SET s TOUCH 1%", ""}, {"CONFIG SET notify-keyspace-events KEA", ""}}
)

const (
	onceUsers = "user agent on >" + agentPassword + " ~* &* +@all\nuser shop on >first ~* &* +@all\nuser default on >" + adminPassword + " ~* &* +@all\n"

	endInterference = "ACL SETUSER shop reset on >first ~* &* +@all; CONFIG SET maxmemory 0 proto-max-bulk-len 32mb notify-keyspace-events K; POLICY DEL s"
	resetSubjects   = "ACL SETUSER subject reset; CONFIG SET slowlog-max-len 128 requirepass " + adminPassword
)

// TestEveryCommandRunsOnce sends each command of the table that changes anything through an agent, and spoils its first attempt. The
// reply and the state equal those of one execution at a node, or of none if the reply says so, and nothing happens after the reply.
func TestEveryCommandRunsOnce(t *testing.T) {
	for _, version := range need.Cases(1, fsm.LatestVersion, fsm.VersionAgentRequests-1) {
		t.Run(fmt.Sprint("version", version), func(t *testing.T) {
			t.Parallel()
			inOnce(t, version, (*once).tryTable)
		})
	}
}

// once is a cluster that returns to the same state before each command.
type once struct {
	*street
	t        *testing.T
	version  fsm.Version
	dice     *rand.Rand
	trap     trap
	operator *respClient // at a node that is not frozen
	listener *respClient // subscribes there
	messages int         // that it has got since the last reset
	aclFile  string
}

func inOnce(t *testing.T, version fsm.Version, test func(*once)) {
	seed, aclFile := need.Seed(t), filepath.Join(t.TempDir(), "users.acl")
	simulate(t, func(t *testing.T) {
		o := &once{street: newStreet(seed), t: t, version: version, aclFile: aclFile}
		o.dice, o.timeout = o.world.dice(2), 10*time.Second
		o.wrap = func(nc net.Conn) net.Conn { return &trappedConn{Conn: nc, trap: &o.trap} }
		o.limits = func(c *resp.Config) { c.RequirePass, c.ACLFile = adminPassword, aclFile }
		o.alter = func(c *cluster.Config) {
			c.MaxClusterVersion, c.SnapshotBytes = int(version), 1<<20
		}
		o.run(t, func(*street) {
			time.Sleep(2 * time.Second) // until the agent knows the cluster version
			o.connectBeside(o.nodeOfAgent())
			o.operate(endInterference)
			test(o)
		})
	})
}

func (o *once) tryTable() {
	table, err := conversation.Parse([]byte(converse(o.operator, lines("COMMAND"))))
	if err != nil {
		o.t.Error(err)
	}
	changes, missing := changesFor(rowsThatMayChange(table), o.seed)
	if len(missing) > 0 {
		o.t.Errorf("add these rows to onceExamples, sentOnce or leavesClusterAlone: %v", missing)
	}
	attempts := 0
	for _, c := range changes {
		faults := onceFaults
		switch {
		case o.t.Failed() && !c.isAdministrative(): // the rest would repeat the finding
			continue
		case need.IsLong || c.isAdministrative():
		case o.version == fsm.LatestVersion || onceExamples[c.row] != nil:
			faults = faults[o.dice.IntN(3):][:1]
		default:
			continue
		}
		want := o.atNode(c)
		for _, fault := range faults {
			for _, meanwhile := range o.pickInterferences() {
				o.try(c, want, fault, meanwhile)
				attempts++
				if meanwhile == deletedUser { // the refusal of a login takes seconds, and would hit the next command
					o.agent.close()
					o.agent = o.startAgent(o.agent.ip)
				}
			}
		}
	}
	o.t.Logf("%d changes, %d spoilt attempts", len(changes), attempts)
}

func (o *once) pickInterferences() []interference {
	picked := interferences[o.dice.IntN(len(interferences))]
	if need.IsLong {
		return []interference{noInterference, lostPermission, picked}
	}
	return []interference{picked}
}

// isAdministrative reports whether a change has a request id only from fsm.VersionAgentRequests on.
func (c change) isAdministrative() bool {
	isTranslated := slices.Contains([]string{"config|set", "policy|preset", "policy|set", "session|revokeall"}, c.row)
	return isTranslated || strings.HasSuffix(c.mark, "acl") && sentOnce[c.row] == ""
}

// execution is what a change does without faults.
type execution struct{ before, reply, after string }

func (o *once) atNode(c change) (e execution) {
	o.reset()
	e.before = o.state()
	if sentOnce[c.row] != "" {
		return execution{e.before, "", e.before}
	}
	e.reply = converse(o.operator, c.lines)
	e.after = o.state()
	if e.after == e.before {
		o.t.Errorf("%q changes nothing: %q", c.lines, e.reply)
	}
	o.reset()
	return e
}

func (o *once) try(c change, want execution, fault string, meanwhile interference) {
	wrong := func(format string, args ...any) {
		o.t.Errorf("HOLDFAST_SEED=%d: %.80q, %s, meanwhile %s: %s", o.seed, c.lines, fault, meanwhile.command, fmt.Sprintf(format, args...))
	}
	hasID := sentOnce[c.row] == "" && (o.version >= fsm.VersionAgentRequests || !c.isAdministrative())
	hasSteps := c.row == "session|revokeall" && hasID && o.version < fsm.VersionSessionJobs
	skip := 0
	if hasSteps {
		skip = o.dice.IntN(2)
	}
	client := o.dialShop()
	defer client.close()
	var ran bool // in the first attempt, after which the state was reset
	resume := make(chan func(), 1)
	o.trap.set(c.mark, skip, func(nc *trappedConn, message []byte) {
		end := o.spoil(nc, message, fault)
		if fault == lostReply && !hasSteps {
			ran = o.state() == want.after
			o.reset()
		}
		o.operate(meanwhile.command)
		resume <- end
	})
	reply := converse(client, c.lines)
	if o.trap.count() <= skip {
		wrong("the agent has not sent it: %q", reply)
		return
	}
	end := <-resume
	o.operate(endInterference)
	state := o.state()
	changed := state != want.before

	isClosed := meanwhile == deletedUser && strings.HasSuffix(reply, "-BROKEN EOF") // as in Redis
	uncertain := strings.Contains(reply, "-UNCERTAIN") || isClosed
	cannotAsk := meanwhile.refusal == "NOPERM" && (o.version < fsm.VersionAgentRequests || hasSteps || c.mark == "PUBLISH")
	switch {
	case changed && (ran || state != want.after):
		wrong("it has run twice or in part: %q\ngot  %q\nwant %q", reply, state, want.after)
	case !hasID && (o.trap.count() != 1 || !uncertain):
		wrong("it was sent %d times without an id: %q", o.trap.count(), reply)
	case uncertain && hasID && !cannotAsk && meanwhile != deletedUser:
		wrong("the outcome could have been known: %q", reply)
	case uncertain:
	case (ran || changed) && reply != want.reply:
		wrong("it has run: got %q, want %q", reply, want.reply)
	case !ran && !changed && !meanwhile.explains(c, reply):
		wrong("it has not run: %q", reply)
	}

	o.reset()
	end()
	time.Sleep(100 * time.Millisecond)
	if late := o.state(); late != want.before {
		if !uncertain || ran || changed {
			wrong("it has run after the reply %q", reply)
		}
		o.reset()
	}
}

// explains reports whether a reply is right for a command that has changed nothing because of the interference.
func (i interference) explains(c change, reply string) bool {
	if strings.HasPrefix(c.row, "session|revoke") && reply == ":0\r\n" { // it passes over the sessions that its user may not see
		return i.refusal == "NOPERM"
	}
	return i.refusal != "" && (strings.Contains(reply, i.refusal) || strings.Contains(reply, "user executing the script"))
}

// spoil handles the message of the first attempt, and returns what ends the fault.
func (o *once) spoil(nc *trappedConn, message []byte, fault string) (end func()) {
	if fault == frozenNode {
		frozen := o.nodeOfAgent()
		o.connectBeside(frozen)
		frozen.pause()
		nc.Conn.Write(message)
		return func() {
			frozen.resume()
			time.Sleep(time.Second)
			o.Ready()
		}
	}
	nc.lost.Store(true)
	if fault == lostReply {
		nc.Conn.Write(message)
		time.Sleep(100 * time.Millisecond)
	}
	return func() {
		if fault == lateRequest {
			nc.Conn.Write(message)
		}
		nc.Conn.Close()
	}
}

func (o *once) nodeOfAgent() *host {
	i := slices.IndexFunc(o.hosts, func(h *host) bool { return h.name == o.agent.nodes.Status().NodeID })
	return o.hosts[max(i, 0)]
}

// connectBeside connects the operator and the listener to another node than h.
func (o *once) connectBeside(h *host) {
	for _, c := range []**respClient{&o.operator, &o.listener} {
		if *c != nil {
			(*c).close()
		}
		*c = o.dial(o.others(h)[0].setupNow().ip)
		(*c).do("AUTH", "agent", agentPassword)
	}
	converse(o.listener, lines("SUBSCRIBE news; SSUBSCRIBE news"))
}

// dialShop returns a client of the agent whose user is registered there, and has a ticket.
func (o *once) dialShop() *respClient {
	c := o.dial(o.agent.ip)
	if reply := converse(c, lines("AUTH shop first; DEL nothing")); reply != "+OK\r\n:0\r\n" {
		o.t.Errorf("login: %q", reply)
	}
	return c
}

func (o *once) operate(commands string) { o.mustRun(lines(commands)) }

func (o *once) mustRun(commands [][]string) {
	if _, refusal, failed := strings.Cut("\n"+converse(o.operator, commands), "\n-"); failed {
		o.t.Errorf("the commands from %q on: %.100q", commands[0], refusal)
	}
}

func (o *once) reset() {
	if err := os.WriteFile(o.aclFile, []byte(onceUsers), 0o600); err != nil {
		o.t.Error(err)
	}
	o.mustRun(append(lines(resetSubjects), onceFixture()...))
	o.messages = 0
}

// state describes all that the changes change.
func (o *once) state() string {
	state := converse(o.operator, describeData())
	state += converse(o.operator, lines("ACL GETUSER subject; CONFIG GET slowlog-max-len requirepass; POLICY LIST; SESSION COUNT ann"))
	probe := `SESSION RESTORE user:8 0 eve "" DRYRUN`
	if o.version >= fsm.Version9 { // the history would refuse the session before the block does
		probe = `SESSION RESTORE user:8 0 eve "" UNDO 0 9999999999999 0 DRYRUN`
	}
	blocked := strings.Contains(converse(o.operator, lines(probe)), "BLOCKED")
	for {
		if _, err := o.listener.within(time.Millisecond); err != nil {
			return fmt.Sprint(state, blocked, o.messages)
		}
		o.messages++
	}
}

// converse returns the replies to some commands as they were sent, or up to the end of the connection.
func converse(c *respClient, commands [][]string) string {
	for _, words := range commands {
		c.AddWords(words...)
	}
	c.Flush()
	c.nc.SetReadDeadline(time.Now().Add(time.Minute))
	var all strings.Builder
	for range commands {
		reply, err := c.Receive()
		if err != nil {
			return all.String() + "-BROKEN " + err.Error()
		}
		all.Write(reply)
	}
	return all.String()
}

func sha1Of(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }
