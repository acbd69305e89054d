package outbox

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// chainRig has an outbox and a keyspace. The test carries the batches between them.
type chainRig struct {
	*Outbox
	machine  *fsm.Machine
	outcomes []string // of each request: "ran", "back", the code of an error, or "" while it is in flight
}

func newChainRig() *chainRig {
	r := &chainRig{Outbox: New(time.Second, 1<<20, func() {}), machine: fsm.New()}
	r.machine.Apply(1, fsm.AppendRegistration(nil, 1, "n1", 1, 0))
	r.Register(1)
	return r
}

// send sends a group whose requests append their places in outcomes to a key.
func (r *chainRig) send(c *Chain, key string, count int) bool {
	first := len(r.outcomes)
	group := make([]fsm.Request, count)
	for i := range group {
		group[i].Calls = []fsm.Call{{Args: bytes.Fields(fmt.Appendf(nil, "APPEND %s %d,", key, first+i))}}
	}
	sent := c.Send(group, func(replies []fsm.Reply, err error) {
		for i := range group {
			switch {
			case err != nil:
				r.outcomes[first+i] = err.(*Error).Code()
			case i < len(replies):
				r.outcomes[first+i] = "ran"
			default:
				r.outcomes[first+i] = "back"
			}
		}
	})
	if sent {
		r.outcomes = append(r.outcomes, make([]string, count)...)
	}
	return sent
}

func (r *chainRig) take() Batch { return r.Take(1, new([]byte)) }

func (r *chainRig) apply(b Batch) []fsm.Result {
	entry := fsm.Stamp(fsm.AppendEntry(nil, 1, 1, []fsm.Section{b.Section}), fsm.VersionChains)
	return slices.Clone(r.machine.Apply(r.machine.Index()+1, entry))
}

// deliver applies and answers all that can be sent.
func (r *chainRig) deliver() {
	for b := r.take(); b.ID != 0; b = r.take() {
		r.Applied(0, r.apply(b), nil)
	}
}

// effects returns the requests that have run on a key, in that order.
func (r *chainRig) effects(key string) (places []int) {
	replies, _ := r.machine.Read(1, 1, []fsm.Call{{Args: bytes.Fields([]byte("GET " + key))}})
	for _, text := range strings.FieldsFunc(string(replies[0].Payload()), func(c rune) bool { return c == ',' }) {
		place, _ := strconv.Atoi(text)
		places = append(places, place)
	}
	return places
}

func (r *chainRig) want(t *testing.T, want string) {
	t.Helper()
	if got := fmt.Sprint(r.outcomes, r.effects("k")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// After a deferral, a successor is not sent again under a low-water mark that would let it overtake.
func TestDeferralWithdrawsSuccessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newChainRig()
		c := r.NewChain(t.Context())
		for range 3 {
			r.send(c, "k", 1)
		}
		first, second, third := r.take(), r.take(), r.take()
		r.Applied(0, r.apply(second), nil)
		r.Applied(0, r.apply(first), nil)
		r.send(c, "k", 1)
		r.Resend(0)
		r.deliver()
		r.apply(third)
		r.want(t, "[ran back back] [0]")
	})
}

func TestRefusalBreaksChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newChainRig()
		c := r.NewChain(t.Context())
		r.send(c, "k", 1)
		r.send(c, "k", 1)
		r.NotRun(r.take().ID, ErrDiskFull)
		r.deliver()
		r.want(t, "[back back] []")
	})
}

// A request that was given up does not run after its client's next one, although another client holds the low-water mark down.
func TestNothingOvertakesTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newChainRig()
		r.send(r.NewChain(t.Context()), "other", 1)
		other := r.take()
		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		r.send(r.NewChain(short), "k", 1)
		late := r.take()
		time.Sleep(time.Millisecond)
		synctest.Wait()
		r.send(r.NewChain(t.Context()), "k", 1)
		r.deliver()
		r.Applied(0, r.apply(other), nil)
		r.deliver()
		r.apply(late)
		r.want(t, "[ran UNCERTAIN ran] [2]")
	})
}

// Batches are lost, duplicated, delayed, refused and given up at random. Each outcome is true, and each client's order holds.
func TestChainsKeepOrder(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	seen := map[string]int{}
	for range need.Count(300, 20_000) {
		synctest.Test(t, func(t *testing.T) {
			r := newChainRig()
			r.shake(t, dice)
			a, b := r.effects("0"), r.effects("1")
			if !slices.IsSorted(a) || !slices.IsSorted(b) {
				t.Fatalf("out of order: %v, %v", a, b)
			}
			runs := map[int]int{}
			for _, place := range slices.Concat(a, b) {
				runs[place]++
			}
			allowed := map[string][]int{"ran": {1}, "back": {0}, "CLUSTERDOWN": {0}, "UNCERTAIN": {0, 1}}
			for place, outcome := range r.outcomes {
				seen[outcome]++
				if !slices.Contains(allowed[outcome], runs[place]) {
					t.Fatalf("request %d has the outcome %q, and ran %d times", place, outcome, runs[place])
				}
			}
			if !r.capacity.TryAcquire(r.maxBytes) {
				t.Fatal("the outbox has lost room")
			}
		})
	}
	if len(seen) != 4 {
		t.Errorf("outcomes: %v", seen)
	}
}

func (r *chainRig) shake(t *testing.T, dice *rand.Rand) {
	chains := []*Chain{r.NewChain(t.Context()), r.NewChain(t.Context())}
	batches, answers := []Batch{{}}, [][]fsm.Result{nil}
	recent := func(length int) int { return max(0, length-1-int(dice.ExpFloat64()*2)) }
	for range 300 {
		switch roll := dice.IntN(40); {
		case roll < 6:
			i := roll % 2
			if !slices.ContainsFunc(chains[i].groups, func(g *group) bool { return !g.ended }) {
				chains[i] = r.NewChain(t.Context())
			}
			r.send(chains[i], fmt.Sprint(i), 1+dice.IntN(3))
		case roll < 16:
			b := r.Take(dice.IntN(100), new([]byte))
			if b.ID != 0 && roll == 6 {
				r.GiveUp(b.ID, ErrDiskFull)
			} else if b.ID != 0 {
				batches = append(batches, b)
			}
		case roll < 26:
			answers = append(answers, r.apply(batches[recent(len(batches))]))
		case roll < 36:
			r.Applied(0, answers[recent(len(answers))], nil)
		case roll < 38:
			r.Resend(0)
		default:
			time.Sleep(time.Duration(dice.IntN(1100)) * time.Millisecond)
			r.Expire(time.Now())
		}
	}
	r.Abort()
	for _, b := range batches {
		r.apply(b)
	}
}
