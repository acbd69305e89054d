// Package maxmemory derives the keyspace's memory limit from the node with the least memory, warns when the keys
// approach the limit, and defragments them.
package maxmemory

import (
	"context"
	"strconv"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/tick"
	"holdfast/fsm"
)

// Limiter keeps the replicated memory limit of the keyspace in step with the memory that the members report.
type Limiter struct {
	Deps
}

// Deps lists the dependencies of a Limiter.
type Deps struct {
	*base.Env
	Peers    *bus.Peers
	Group    *consensus.Group
	Leader   *route.Leader
	Replica  *replica.Replica
	Versions *version.Tracker
	Writer   Writer
	Machine  *fsm.Machine
	OnShare  func(bytes int64) // called when this node's share of its host's memory changes
	OnUse    func(bytes int64) // called at each check with the bytes that the keys use; may be nil

	Fragmentation func() (unused, tolerated int64) // the setting of the same name in cluster.Config
}

// Writer replicates a command that this node itself issues, and returns its reply.
type Writer interface {
	WriteCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error)
}

// New returns a Limiter, which does nothing until Start is called.
func New(deps Deps) *Limiter {
	return &Limiter{Deps: deps}
}

// Start begins to check the memory use and the members' memory once a second, and to defragment the keyspace.
func (l *Limiter) Start() {
	go l.watchMemory()
	if l.Fragmentation != nil {
		go l.watchFragmentation()
	}
}

const memoryInterval = time.Second

// watchMemory runs until the node closes. It warns when the keys approach or reach the memory limit. At the leader it
// also sets that limit.
func (l *Limiter) watchMemory() {
	var warnings memoryWarnings
	var before int64
	for {
		members := l.hellos()
		share := perNode(l.Peers.OwnMemory(), memoryOf(members))
		if share != before {
			l.OnShare(share)
			before = share
		}
		memory := l.Machine.Memory()
		if l.OnUse != nil {
			l.OnUse(memory.Used)
		}
		warnings.check(l.Log, memory)
		if l.Leader.IsSelf() && l.Replica.Formed() && l.Versions.Current() >= fsm.VersionMaxMemory {
			if err := l.setMemoryLimit(members); err != nil {
				l.LimitedLog.Warn("setting maxmemory failed", "error", err)
			}
		}
		select {
		case <-tick.Next(memoryInterval):
		case <-l.Ctx.Done():
			return
		}
	}
}

// hellos returns the latest hello of each member, including this node. The hello is the zero value for a member that
// this node has not heard from since it started.
func (l *Limiter) hellos() []bus.Hello {
	var hellos []bus.Hello
	for _, id := range l.Group.MemberIDs() {
		said := l.Peers.LastHello(id)
		if id == l.NodeID {
			said = bus.Hello{NodeID: id, Memory: l.Peers.OwnMemory()}
		}
		hellos = append(hellos, said)
	}
	return hellos
}

// setMemoryLimit replicates a new memory limit for the keys if the members' memory calls for one. The limit goes
// through the log because all nodes must refuse the same commands.
func (l *Limiter) setMemoryLimit(members []bus.Hello) error {
	text, _ := l.Machine.Setting(fsm.NodeMemorySetting)
	present, _ := strconv.ParseInt(text, 10, 64) // the current limit in bytes; 0 if it was never set
	limit, because := nextMemoryLimit(present, members)
	_, hasScriptLimits := l.Machine.Setting(fsm.ScriptLimitsSetting)
	addsScriptLimits := !hasScriptLimits && limit > 0 && l.Versions.Current() >= fsm.VersionLimitSettings
	if limit == present && !addsScriptLimits {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.Ctx, l.CommitTimeout)
	defer cancel()
	set := [][]byte{[]byte("CONFIG"), []byte("SET"), []byte(fsm.NodeMemorySetting), strconv.AppendInt(nil, limit, 10)}
	if addsScriptLimits {
		set = append(set, []byte(fsm.ScriptLimitsSetting), []byte("1"))
	}
	reply, err := l.Writer.WriteCommand(ctx, fsm.Call{Args: set})
	switch {
	case err != nil:
		return err
	case reply.IsError():
		return base.ReplyError(reply)
	case limit != present:
		l.Log.Info("maxmemory set to fit the node with the least memory", "bytes", limit, "before", present, "member", because)
	}
	return nil
}
