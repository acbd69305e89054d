package sim

import (
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/virtual"
)

// want sends commands, and checks the beginning of their replies.
func (o *once) want(c *respClient, commands, prefix string) {
	o.t.Helper()
	if got := converse(c, lines(commands)); !strings.HasPrefix(got, prefix) {
		o.t.Errorf("%s: got %q, want %q", commands, got, prefix)
	}
}

func TestDeletedUserGetsWrongPass(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.dialShop().close()
		time.Sleep(time.Second)
		o.operate("ACL DELUSER shop")
		time.Sleep(200 * time.Millisecond)
		o.want(o.dial(o.agent.ip), "AUTH shop first", "-WRONGPASS")
	})
}

// A refused command does not run behind its successor if the reply is lost, and the user gains the permission meanwhile.
func TestRefusalKeepsItsPlace(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.operate("ACL SETUSER shop -unlink")
		o.trap.set("unlink", 0, func(nc *trappedConn, message []byte) {
			o.spoil(nc, message, lostReply)()
			o.operate("ACL SETUSER shop +unlink")
		})
		o.want(o.dialShop(), "unlink k; SET k v", "-TRYAGAIN")
		o.want(o.operator, "EXISTS k", ":1")
	})
}

// A blocked client asks again now and then. If that is refused, it takes no later element with it.
func TestRefusedWaiterTakesNothing(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		client := o.dialShop().send("BLPOP", "jobs", "0")
		time.Sleep(time.Second)
		o.operate("ACL SETUSER shop -blpop")
		if _, err := client.within(time.Minute); err == nil || !strings.HasPrefix(err.Error(), "NOPERM") {
			o.t.Errorf("got %v", err)
		}
		o.want(o.operator, "RPUSH jobs a; LLEN jobs", ":1\r\n:1\r\n")
	})
}

// A command that is never resent does not go to a node that has failed before it.
func TestFailoverAtFrozenNode(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		client, frozen := o.dialShop(), o.nodeOfAgent()
		time.Sleep(time.Second)
		other := o.dialShop()
		frozen.pause()
		other.send("CONFIG", "RESETSTAT") // it takes a connection from the pool
		reply := converse(client, lines("CLUSTER FAILOVER"))
		if _, err := other.within(time.Minute); err != nil {
			o.t.Errorf("CONFIG RESETSTAT: %v", err)
		}
		leader := o.leader()
		frozen.resume()
		time.Sleep(5 * time.Second)
		if strings.HasPrefix(reply, "-UNCERTAIN") || leader == frozen || o.leader() != leader {
			o.t.Errorf("%q: %v was frozen, %v led, and %v leads", reply, frozen, leader, o.leader())
		}
	})
}

// A node that has asked the leader to hand over cannot say that nothing has happened.
func TestUnansweredFailoverIsUncertain(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.connectBeside(o.leader())
		follower := o.others(o.leader())[0]
		for _, h := range o.others(follower) {
			o.network.SetCut(true, virtual.Wire{From: h.setupNow().ip, To: follower.setupNow().ip})
		}
		o.want(o.operator, "CLUSTER FAILOVER", "-UNCERTAIN")
	})
}

// The other nodes forget a quiet source of messages, and a node that was frozen for longer still has one of them.
func TestMessageAfterLongFreeze(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		o.trap.set("PUBLISH", 0, func(nc *trappedConn, message []byte) {
			time.AfterFunc(71*time.Second, o.spoil(nc, message, lateRequest))
		})
		o.want(o.dialShop(), "PUBLISH news hello", ":1")
		time.Sleep(70 * time.Second)
		o.operate("PUBLISH other hello")
		time.Sleep(2 * time.Second)
		if o.state(); o.messages != 1 {
			o.t.Errorf("%d messages", o.messages)
		}
	})
}

// A client gives up while its agent reaches no node, and closes its connection. Its writes do not run when the nodes return.
func TestUnsentWritesEndWithClient(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		client := o.dialShop()
		for _, h := range o.hosts {
			o.network.SetCut(true, virtual.Wire{From: o.agent.ip, To: h.setupNow().ip})
		}
		time.Sleep(5 * time.Second)
		client.nc.Write([]byte("SET a 1\r\n" + strings.Repeat("MULTI\r\nSET b 1\r\nEXEC\r\n", 9)))
		client.close()
		time.Sleep(2 * time.Second)
		o.network.Repair()
		time.Sleep(10 * time.Second)
		o.want(o.operator, "EXISTS a b", ":0")
	})
}
