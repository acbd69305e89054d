package cluster

import (
	"context"
	"slices"
	"strconv"
	"time"

	"holdfast/fsm"
)

const memoryInterval = time.Second

// watchMemory runs as long as this node does. It warns when the keys need too much memory. At the leader it
// also sets the limit for the keys.
func (n *Node) watchMemory() {
	ticker := time.NewTicker(memoryInterval)
	defer ticker.Stop()
	var warnings memoryWarnings
	for {
		members := n.hellos()
		if now := n.config.Memory.share(memoryOf(members)); now != n.memoryShare.Swap(now) {
			n.config.MemoryShare(now)
		}
		warnings.check(n.log, n.machine.Memory())
		n.proposer.mark.Store(latestMark(members))
		if n.leader.isSelf() && n.formed() {
			n.setMemoryLimit(members)
		}
		select {
		case <-ticker.C:
		case <-n.closing:
			return
		}
	}
}

// hellos returns what each member has said of itself last. It is empty for a member that this node has
// not heard of since its start.
func (n *Node) hellos() []hello {
	var hellos []hello
	for _, server := range n.members() {
		id := string(server.ID)
		var said hello
		if id == n.identity.NodeID {
			said = n.hello("")
		} else if p := n.peers.get(id); p != nil {
			p.mu.Lock()
			said = p.said
			p.mu.Unlock()
		}
		hellos = append(hellos, said)
	}
	return hellos
}

// allKnow reports whether all members that this node has heard of have a version, or a newer one.
func allKnow(members []hello, version uint64) bool {
	return !slices.ContainsFunc(members, func(m hello) bool { return m.NodeID != "" && m.Version < version })
}

// setMemoryLimit replicates the limit for the keys if it has changed. All nodes have the same limit, because
// they must refuse the same commands.
func (n *Node) setMemoryLimit(members []hello) {
	text, _ := n.machine.Setting(fsm.NodeMemorySetting)
	present, _ := strconv.ParseInt(text, 10, 64) // 0 if it was never set
	limit, because := nextMemoryLimit(present, members)
	if limit == present {
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, n.config.CommitTimeout)
	defer cancel()
	set := [][]byte{[]byte("CONFIG"), []byte("SET"), []byte(fsm.NodeMemorySetting), strconv.AppendInt(nil, limit, 10)}
	if _, err := n.outbox.Write(ctx, []fsm.Request{{Calls: []fsm.Call{{Args: set}}}}, 0); err != nil {
		n.log.Warn("the limit for the memory of the keys was not set", "error", err)
		return
	}
	n.log.Info("limit for the memory of the keys", "bytes", limit, "before", present, "because-of", because)
}

// limitsMemory reports whether all members know fsm.Memory. Once there is a limit, all do: then it does not matter that
// this node has not heard of some since its start.
func (n *Node) limitsMemory() bool {
	limit, _ := n.machine.Setting(fsm.NodeMemorySetting)
	limited := limit != "" && limit != "0"
	return !slices.ContainsFunc(n.hellos(), func(m hello) bool { return m.Version < memoryLimitSince && (m.NodeID != "" || !limited) })
}
