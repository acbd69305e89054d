package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/durable"
	"holdfast/test/kit/wait"
)

var (
	durableStyles   = []durable.Style{durable.Separate, durable.Batched}
	durableInFlight = []int{20, 100, 500}
)

// durableTrial is a load on an entrant.
type durableTrial struct {
	load durable.Load
	*entrant
}

// String returns what --only matches, such as "batched 100 valkey".
func (t durableTrial) String() string {
	return fmt.Sprintf("%s %d %s", t.load.Style, t.load.InFlight, t.name)
}

// measureDurable compares Holdfast with the stores that also put each write on two disks before they acknowledge it.
func measureDurable(binary, dir string, o options, out, progress io.Writer) error {
	if most := slices.Max(durableInFlight); o.sessions < most {
		return fmt.Errorf("--durable needs at least %d sessions", most)
	}
	plan := durablePlan(entrants(binary, o), o)
	if len(plan) == 0 {
		return errNothingToRun
	}
	c := &durableContest{o: o, progress: progress, results: map[durableTrial][]sample{}}
	defer c.close()
	err := c.start(dir, slices.Concat(plan...))
	if err != nil {
		return err
	}
	for _, trials := range plan {
		err = c.takeTurns(trials)
		if err != nil {
			return err
		}
	}
	printDurable(out, o, slices.Concat(plan...), c.results)
	return nil
}

// durablePlan returns the trials that --only selects, by load.
func durablePlan(all []*entrant, o options) (plan [][]durableTrial) {
	for _, style := range durableStyles {
		for _, inFlight := range durableInFlight {
			var trials []durableTrial
			for _, c := range all {
				t := durableTrial{durable.Load{Style: style, InFlight: inFlight, Sessions: o.sessions}, c}
				if o.selects(t.String()) {
					trials = append(trials, t)
				}
			}
			if len(trials) > 0 {
				plan = append(plan, trials)
			}
		}
	}
	return plan
}

// durableContest has the stores, which all run at the same time, although only one has load.
type durableContest struct {
	o        options
	progress io.Writer
	stores   []durable.Store
	results  map[durableTrial][]sample // by round
}

// start starts and fills the stores that some trials need.
func (c *durableContest) start(dir string, trials []durableTrial) error {
	var starts []func() error
	for _, t := range trials {
		if slices.Contains(c.stores, t.store) {
			continue
		}
		if t.missing != nil {
			return t.missing
		}
		c.stores = append(c.stores, t.store)
		starts = append(starts, func() error {
			err := t.store.Start(filepath.Join(dir, t.name), c.o.sessions)
			if err != nil {
				return fmt.Errorf("start %s: %w", t.title, err)
			}
			return nil
		})
	}
	fmt.Fprintf(c.progress, "filling %s with %d sessions\n", count(len(starts), "store"), c.o.sessions)
	var starting errgroup.Group
	for _, start := range starts {
		starting.Go(start)
	}
	err := starting.Wait()
	syscall.Sync() // or the kernel would write the files during the first turns
	return err
}

func (c *durableContest) close() {
	for _, store := range c.stores {
		store.Close()
	}
}

// takeTurns runs the rounds of one load. Connections last through all of them, as an application's do.
func (c *durableContest) takeTurns(trials []durableTrial) error {
	clients := make([]durableClient, len(trials))
	defer func() {
		for i := range clients {
			clients[i].replace(nil)
		}
	}()
	for round := range c.o.rounds {
		for k := range trials {
			i := (k + round) % len(trials) // the stores take turns at going first
			t := trials[i]
			err := c.connect(t, &clients[i])
			if err != nil {
				return fmt.Errorf("%s: %w", t, err)
			}
			got, err := c.turn(t, clients[i].Client, c.o.duration)
			if err != nil {
				return fmt.Errorf("%s: %w", t, err)
			}
			c.results[t] = append(c.results[t], got.sample)
			fmt.Fprintf(c.progress, "round %d: %-26s %6.0f requests/s  p50 %6.2f ms  p99 %6.2f ms  servers %5.1f µs  client %4.1f µs  others %.2f CPUs  %s\n",
				round+1, t, got.rate, got.p50, got.p99, got.servers, got.client, got.others, clients[i])
		}
	}
	return nil
}

// durableClient has the connections of a trial.
type durableClient struct {
	*durable.Client // nil at first
	addr            string
}

func (d *durableClient) replace(with *durable.Client) {
	if d.Client != nil {
		d.Close()
	}
	d.Client = with
}

// connect checks the store's guarantee. Unless the client is connected to the right server, it then gives each of the
// store's setups a short turn, and keeps the fastest.
func (c *durableContest) connect(t durableTrial, client *durableClient) error {
	addr, err := t.addr()
	if err != nil || addr == client.addr {
		return err
	}
	client.addr = addr
	best := 0.0
	for _, setup := range t.store.Setups(addr, t.load) {
		tried, err := setup.Connect()
		if err != nil {
			return err
		}
		got, err := c.turn(t, tried, c.o.duration/3)
		if err != nil {
			tried.Close()
			return err
		}
		if got.rate > best {
			best = got.rate
			client.replace(tried)
		} else {
			tried.Close()
		}
	}
	return client.WarmUp()
}

// durableSample adds the processor time for a request in µs, of all servers of the store together and of the client.
type durableSample struct {
	sample
	servers, client float64
}

// turn runs a load once the stores are idle. Those without load count among the other processes.
func (c *durableContest) turn(t durableTrial, client *durable.Client, duration time.Duration) (got durableSample, err error) {
	c.awaitIdle()
	before, err := cpuTimesOf(t.store)
	if err != nil {
		return got, err
	}
	latencies, err := client.Run(duration)
	if err != nil {
		return got, err
	}
	after, err := cpuTimesOf(t.store)
	if err != nil {
		return got, err
	}
	each := func(used time.Duration) float64 { return float64(used.Microseconds()) / float64(len(latencies)) }
	got.sample = sampleOf(latencies, after.at.Sub(before.at))
	got.servers, got.client, got.others = each(after.servers-before.servers), each(after.clients-before.clients), after.others(before)
	return got, nil
}

// awaitIdle waits for work that outlasts a turn, such as a snapshot, a garbage collection or a standby's replay.
func (c *durableContest) awaitIdle() {
	const step, idle = 50 * time.Millisecond, 0.2 // CPUs
	wait.Within(time.Minute, func() error {       // a store that stays busy shows among the other processes
		before := storesCPU(c.stores...)
		time.Sleep(step)
		if (storesCPU(c.stores...) - before).Seconds() > idle*step.Seconds() {
			return errors.New("busy")
		}
		return nil
	})
}

func cpuTimesOf(store durable.Store) (cpuTimes, error) {
	t, err := new(servers).cpuTimes()
	t.servers = storesCPU(store)
	return t, err
}

// storesCPU returns the processor time that the running processes of some stores have used.
func storesCPU(stores ...durable.Store) (used time.Duration) {
	for _, store := range stores {
		for _, pid := range store.PIDs() {
			own, _ := cpuOfProcess(pid) // PostgreSQL's processes end with their connections
			used += own
		}
	}
	return used
}
