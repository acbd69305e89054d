package cluster

import (
	"runtime"
	"time"
)

// lowPriorityThread runs work on a thread of low priority. It is for work that no client waits for,
// except one that has asked for it (SAVE). Other nodes and programs on the same machine come first;
// if there are none, the work gets the whole machine. Only one goroutine may call the methods.
type lowPriorityThread struct {
	jobs chan func() // nil while there is no thread
	done chan struct{}
}

// behindEntries is how many committed entries a node may have left to apply before it counts as
// behind. One request of the leader can bring about as many.
const behindEntries = 256

// behind reports whether many committed entries follow the one at index. A leader is never behind:
// clients wait for what it applies. Raft's own commit index cannot answer this: see boundCommit.
func (n *Node) behind(index uint64) bool {
	return n.leaderCommit.Load() > index+behindEntries && !n.leader.isSelf()
}

// longestWay is for how long a node gives way to others while it is behind. On a machine whose processors
// are all busy, low priority is a thirtieth of one of them, and clients that write all the time
// could keep the node behind for good.
const longestWay = time.Second

// givesWay reports whether the entry at index is to be applied with low priority. Only the goroutine that applies entries
// may call it.
func (n *Node) givesWay(index uint64) bool {
	if !n.behind(index) {
		n.behindSince = time.Time{}
		return false
	}
	if n.behindSince.IsZero() {
		n.behindSince = time.Now()
	}
	return time.Since(n.behindSince) < longestWay
}

// run calls f on the thread, and returns when f has ended.
func (t *lowPriorityThread) run(f func()) {
	if t.jobs == nil {
		t.jobs, t.done = make(chan func()), make(chan struct{})
		go runJobs(t.jobs, t.done)
	}
	t.jobs <- f
	<-t.done
}

// withLowPriority calls f on a lowPriorityThread of its own.
func withLowPriority(f func()) {
	var thread lowPriorityThread
	defer thread.end()
	thread.run(f)
}

// runJobs never unlocks its thread, so the thread ends with the goroutine: raising a priority again
// takes a privilege.
func runJobs(jobs <-chan func(), done chan<- struct{}) {
	runtime.LockOSThread()
	lowerPriority()
	for f := range jobs {
		f()
		done <- struct{}{}
	}
}

// end ends the thread. The next run starts another one.
func (t *lowPriorityThread) end() {
	if t.jobs != nil {
		close(t.jobs)
		t.jobs = nil
	}
}
