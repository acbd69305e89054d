// Package priority runs background work on threads of low priority.
package priority

import "runtime"

// Thread runs functions on an OS thread of low priority. It is for work that no client waits for, except one that has
// asked for it, as with SAVE. Other nodes and processes on the same machine take precedence; if there are none, the
// work runs at full speed. Only one goroutine may call the methods.
type Thread struct {
	jobs chan func() // passes functions to the OS thread; nil while no thread is running
	done chan struct{}
}

// Run calls f on the low-priority thread, starting that if necessary, and returns when f has returned.
func (t *Thread) Run(f func()) {
	if t.jobs == nil {
		t.jobs, t.done = make(chan func()), make(chan struct{})
		go runJobs(t.jobs, t.done)
	}
	t.jobs <- f
	<-t.done
}

// Low calls f on a new low-priority thread, and returns when f has returned.
func Low(f func()) {
	var thread Thread
	defer thread.End()
	thread.Run(f)
}

// runJobs lowers the priority of its OS thread, and runs jobs until the channel is closed. It never unlocks the thread,
// so that the thread exits with the goroutine, because raising the priority again would need a privilege.
func runJobs(jobs <-chan func(), done chan<- struct{}) {
	runtime.LockOSThread()
	lowerPriority()
	for f := range jobs {
		f()
		done <- struct{}{}
	}
}

// End stops the low-priority thread, if one is running. The next Run starts another.
func (t *Thread) End() {
	if t.jobs != nil {
		close(t.jobs)
		*t = Thread{}
	}
}
