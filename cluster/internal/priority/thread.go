// Package priority runs background work on threads of low priority.
package priority

import "runtime"

// Thread runs work on a thread of low priority. It is for work that no client waits for,
// except one that has asked for it (SAVE). Other nodes and programs on the same machine come first;
// if there are none, the work gets the whole machine. Only one goroutine may call the methods.
type Thread struct {
	jobs chan func() // nil while there is no thread
	done chan struct{}
}

// Run calls f on the thread, and returns when f has ended.
func (t *Thread) Run(f func()) {
	if t.jobs == nil {
		t.jobs, t.done = make(chan func()), make(chan struct{})
		go runJobs(t.jobs, t.done)
	}
	t.jobs <- f
	<-t.done
}

// Low calls f on a Thread of its own.
func Low(f func()) {
	var thread Thread
	defer thread.End()
	thread.Run(f)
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

// End ends the thread. The next run starts another one.
func (t *Thread) End() {
	if t.jobs != nil {
		close(t.jobs)
		*t = Thread{}
	}
}
