package delivery

import (
	"maps"
	"slices"
	"sync"
)

// Queue accounts for the jobs that blocked workers take from a list: each acknowledged job is taken exactly once or stays
// there, except that a worker whose connection breaks may lose one. The zero value is ready for use, and it is safe for
// concurrent use.
type Queue struct {
	mu          sync.Mutex
	sent        map[string]int64 // the number of each producer's last job
	waiting     map[Message]bool // the jobs that no worker has got, each with whether it has been acknowledged
	repeated    []Message
	taken       int
	interrupted int
}

// Next returns the job that a producer is about to push.
func (q *Queue) Next(producer string) Message {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.sent == nil {
		q.sent, q.waiting = map[string]int64{}, map[Message]bool{}
	}
	q.sent[producer]++
	job := Message{producer, q.sent[producer]}
	q.waiting[job] = false
	return job
}

// Acknowledge records that a job's producer has got a reply that is no error.
func (q *Queue) Acknowledge(job Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, waits := q.waiting[job]; waits {
		q.waiting[job] = true
	}
}

// Take records that a worker has got a job.
func (q *Queue) Take(job Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken++
	if _, waits := q.waiting[job]; !waits {
		q.repeated = append(q.repeated, job)
	}
	delete(q.waiting, job)
}

// Interrupt records that a worker does not know whether it has taken a job, as when its connection has broken.
func (q *Queue) Interrupt() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.interrupted++
}

// Taken returns how many jobs the workers have got.
func (q *Queue) Taken() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.taken
}

// Violations returns what has gone wrong, given the jobs that are left in the list after the workers have stopped.
func (q *Queue) Violations(left []Message) (all []Violation) {
	q.mu.Lock()
	defer q.mu.Unlock()
	missing, repeated := maps.Clone(q.waiting), slices.Clone(q.repeated)
	for _, job := range left {
		if _, waits := missing[job]; !waits {
			repeated = append(repeated, job)
		}
		delete(missing, job)
	}
	maps.DeleteFunc(missing, func(_ Message, isAcknowledged bool) bool { return !isAcknowledged })
	if lost := slices.SortedFunc(maps.Keys(missing), compare); len(lost) > q.interrupted {
		all = append(all, Violation{Lost, "the queue", lost[q.interrupted:]})
	}
	if len(repeated) > 0 {
		all = append(all, Violation{Duplicated, "the queue", repeated})
	}
	return all
}
