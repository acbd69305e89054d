package main

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/delay"
)

// runAcrossZones runs a trial in all zones. In one round, every store gets the same requests at the same moments.
func (w *world) runAcrossZones(t zoneTrial, round int) (got outcome, err error) {
	writes := slices.ContainsFunc(zoneLoads[t.load].request(t.site().session(0)), func(e exchange) bool { return e.writes })
	if writes && t.store == durableRedis {
		ctx, stop := context.WithCancel(context.Background())
		var prompts errgroup.Group
		prompts.Go(func() error { return w.promptReplicas(ctx) })
		defer func() {
			stop()
			err = cmp.Or(err, prompts.Wait())
		}()
	}
	var clients [zoneCount]pool
	for zone := range clients {
		clients[zone], err = w.client(t, zone)
		if err != nil {
			return got, err
		}
	}
	restore, _ := delay.Prioritize() // conditions reports a refusal
	defer restore()
	got.log, err = w.logWorkDuring(t.store, func() (err error) {
		got.cpu, err = cpuDuring(w.processes(t.store), func() (err error) {
			got.waits, err = t.sendFromZones(clients, w.o.duration, round)
			return err
		})
		return err
	})
	return got, err
}

func (t zoneTrial) sendFromZones(clients [zoneCount]pool, duration time.Duration, round int) (waits [zoneCount][]float64, err error) {
	var zones errgroup.Group
	send := t.sendAtRate
	if zoneLoads[t.load].lone {
		zones.SetLimit(1)
		send = t.sendOneByOne
	}
	for zone, c := range clients {
		zones.Go(func() (err error) {
			waits[zone], err = send(c, duration, newUsers(zone, round))
			return err
		})
	}
	err = zones.Wait()
	return waits, err
}

func (t zoneTrial) sendAtRate(c pool, duration time.Duration, u users) ([]float64, error) {
	requests := max(1, int(zoneLoads[t.load].rate*duration.Seconds()))
	return c.offer(t, t.arrivals(requests, duration, u))
}

func (t zoneTrial) sendOneByOne(c pool, duration time.Duration, u users) (waits []float64, err error) {
	end := time.Now().Add(duration)
	for len(waits) == 0 || time.Now().Before(end) {
		one, err := c.offer(t, t.arrivals(1, 0, u))
		if err != nil {
			return nil, err
		}
		waits = append(waits, one...)
	}
	return waits, nil
}

// users choose the sessions and the moments of a zone's requests.
type users struct {
	zone int
	dice *rand.Rand
}

func newUsers(zone, seed int) users {
	return users{zone, rand.New(rand.NewPCG(uint64(seed), uint64(zone)))}
}

// arrival is a scheduled request.
type arrival struct {
	after time.Duration // the start of the run
	webSession
}

// arrivals returns requests at random moments within a duration, in their order. One in ten saves.
func (t zoneTrial) arrivals(requests int, duration time.Duration, u users) []arrival {
	all := make([]arrival, requests)
	for i := range all {
		all[i].after = time.Duration(u.dice.Float64() * float64(duration))
	}
	slices.SortFunc(all, func(a, b arrival) int { return cmp.Compare(a.after, b.after) })
	site, inZone := t.site(), t.zoneSessions()
	first := u.dice.IntN(inZone)
	for i := range all {
		number := u.dice.IntN(inZone)
		if zoneLoads[t.load].php { // use the sessions in turn, so that no page waits for another's lock
			number = (first + i) % inZone
		}
		all[i].webSession = site.session(u.zone*inZone + number)
		all[i].changed = i%10 == 9
	}
	return all
}

// route identifies a client.
type route struct {
	addr  string
	zone  int
	owner string // the trial of a multiplexed connection, which must not inherit another's history; "" for a pool
}

// client returns the client of a zone for a trial. It opens and warms it on first use.
func (w *world) client(t zoneTrial, zone int) (pool, error) {
	r := route{addr: w.addr(t.store, zone), zone: zone}
	if zoneLoads[t.load].multiplexed {
		r.owner = t.String()
	}
	if w.clients[r] != nil {
		return w.clients[r], nil
	}
	c, err := openPool(r)
	if err != nil {
		return nil, err
	}
	w.clients[r] = c
	_, err = c.offer(t, t.arrivals(poolSize, poolSize*time.Millisecond, newUsers(zone, -1)))
	return c, err
}
