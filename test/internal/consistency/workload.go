package consistency

import "time"

// Workload is what some clients do, and a check of the answers.
type Workload interface {
	// step does one thing. Several clients call it at the same time.
	step(c *Client)

	// evaluate is called when nothing is broken any more and the clients have stopped. It reports
	// what is wrong to Book.Find. An error means that the answers could not be checked.
	evaluate(c *Client) error
}

// Workloads returns one of each kind.
func Workloads() []Workload {
	return []Workload{
		&registers{}, &counters{}, &sets{sets: map[string]*growing{}}, &lists{keys: map[string]bool{}},
		&sessions{}, &queues{jobs: map[string]*job{}, workers: map[*Client]bool{}},
		&pipelines{counts: map[int64]int64{}}, &waiting{elements: map[string]*element{}}, &logins{},
	}
}

// Evaluate checks the answers of all workloads.
func Evaluate(workloads []Workload, c *Client) {
	for _, w := range workloads {
		if err := w.evaluate(c); err != nil {
			c.Find("%T: %v", w, err)
		}
	}
}

// nap is how long one pause in fifty may be. A client that waits for an answer from a paused
// leader asks only once. A client that wakes up later and reads can find that the leader is stale.
const nap = 4 * time.Second

// Live makes a client take one step after the other until stop is closed, and then closes the
// client. rest is the mean pause between two steps.
func (c *Client) Live(w Workload, rest time.Duration, stop <-chan struct{}) {
	defer c.Close()
	for {
		longest := 2 * rest
		if c.napped = c.dice.IntN(50) == 0; c.napped {
			longest = nap
		}
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(c.dice.Int64N(int64(longest)))):
		}
		w.step(c)
	}
}

// turn returns the number of the present turn. Each turn has its own keys, so that the history of
// a key does not grow without end.
func (c *Client) turn(length time.Duration) int64 { return int64(time.Since(c.Start) / length) }
