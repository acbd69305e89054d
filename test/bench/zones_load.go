package main

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// runAcrossZones runs a trial in all zones. In one round, every store gets the same requests at the same moments.
func (w *world) runAcrossZones(t zoneTrial, round int) (got outcome, err error) {
	writes := slices.ContainsFunc(zoneLoads[t.load].request(t.session(0)), func(e exchange) bool { return e.writes })
	if writes && t.store == durableRedis {
		ctx, stop := context.WithCancel(context.Background())
		var prompts errgroup.Group
		prompts.Go(func() error { return w.promptReplicas(ctx) })
		defer func() {
			stop()
			err = cmp.Or(err, prompts.Wait())
		}()
	}
	var clients [zoneCount]zoneClient
	for zone := range clients {
		clients[zone], err = w.client(t, zone)
		if err != nil {
			return got, err
		}
	}
	var zones errgroup.Group
	send := t.sendAtRate
	if zoneLoads[t.load].lone {
		zones.SetLimit(1)
		send = t.sendOneByOne
	}
	got.log, err = w.logWorkDuring(t.store, func() error {
		for zone, c := range clients {
			dice := rand.New(rand.NewPCG(uint64(round), uint64(zone)))
			zones.Go(func() (err error) {
				got.waits[zone], err = send(c, w.o.duration, dice)
				return err
			})
		}
		return zones.Wait()
	})
	return got, err
}

func (t zoneTrial) sendAtRate(c zoneClient, duration time.Duration, dice *rand.Rand) ([]float64, error) {
	requests := max(1, int(t.rate()*duration.Seconds()))
	return c.offer(t, t.arrivals(requests, duration, dice))
}

func (t zoneTrial) sendOneByOne(c zoneClient, duration time.Duration, dice *rand.Rand) (waits []float64, err error) {
	end := time.Now().Add(duration)
	for len(waits) == 0 || time.Now().Before(end) {
		one, err := c.offer(t, t.arrivals(1, 0, dice))
		if err != nil {
			return nil, err
		}
		waits = append(waits, one...)
	}
	return waits, nil
}

// arrival is a scheduled request.
type arrival struct {
	After time.Duration `json:"afterNanos"` // the start of the run
	Key   string        `json:"key"`
	Saves bool          `json:"saves"` // if the framework is Express
}

// arrivals returns requests at random moments within a duration, in their order. One in ten saves.
func (t zoneTrial) arrivals(requests int, duration time.Duration, dice *rand.Rand) []arrival {
	all := make([]arrival, requests)
	for i := range all {
		after := time.Duration(dice.Float64() * float64(duration))
		session := t.session(dice.IntN(activeUsers))
		all[i] = arrival{After: after, Key: session.key, Saves: i%10 == 9}
	}
	slices.SortFunc(all, func(a, b arrival) int { return cmp.Compare(a.After, b.After) })
	return all
}

// zoneClient connects the application of a zone to a store.
type zoneClient interface {
	// offer starts each request at its moment, whether or not earlier ones have ended, and returns their waits in ms.
	offer(zoneTrial, []arrival) ([]float64, error)
	close()
}

// route identifies a client.
type route struct {
	addr  string
	zone  int
	owner string // the trial of a multiplexed connection, which must not inherit another's history; "" for a pool
}

// client returns the client of a zone for a trial. It opens and warms it on first use.
func (w *world) client(t zoneTrial, zone int) (zoneClient, error) {
	r := route{addr: w.addr(t.store, zone), zone: zone}
	if zoneLoads[t.load].multiplexed {
		r.owner = t.String()
	}
	if w.clients[r] != nil {
		return w.clients[r], nil
	}
	open, requests := openPool, poolSize
	if zoneLoads[t.load].nodeRedis {
		open, requests = w.openNodeClient, 100*w.o.warmUp // Node.js keeps getting faster for some thousands of requests
	}
	c, err := open(r)
	if err != nil {
		return nil, err
	}
	w.clients[r] = c
	dice := rand.New(rand.NewPCG(uint64(requests), uint64(zone)))
	_, err = c.offer(t, t.arrivals(requests, time.Duration(requests)*time.Millisecond, dice))
	return c, err
}
