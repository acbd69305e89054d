package main

import (
	"math"
	"math/rand/v2"
	"time"
)

// loopbackLoad is the load of --web with 20 requests on one connection, on sessions that are in use.
type loopbackLoad struct {
	title string
	saves int // one request in so many saves its session
}

const loopbackRequests = 20

var (
	loopbackLoadNames = []string{"extend", "web"}
	loopbackLoads     = map[string]loopbackLoad{
		"extend": {"20 requests on one connection, no saves", math.MaxInt},
		"web":    {"20 requests on one connection, one in ten saves", 10},
	}
)

// runOnLoopback runs a trial as fast as its store answers. A short first run warms it up and finds the number of requests.
func (w *world) runOnLoopback(t zoneTrial, round int) (outcome, error) {
	var err error
	if w.rates[t] == 0 {
		w.rates[t], err = w.saturate(t, 10*w.o.warmUp*loopbackRequests, round)
	}
	if err == nil {
		w.rates[t], err = w.saturate(t, max(1, int(w.rates[t]*w.o.duration.Seconds())), round)
	}
	return outcome{rate: w.rates[t]}, err
}

// saturate runs a number of requests, and returns how many that were per second.
func (w *world) saturate(t zoneTrial, requests, round int) (float64, error) {
	dice := rand.New(rand.NewPCG(uint64(round), uint64(requests)))
	a := &application{prefix: t.keyPrefix(), keys: activeUsers, saves: loopbackLoads[t.load].saves, left: requests, dice: dice}
	begun := time.Now()
	err := a.run(w.addr(t.store, 0), loopbackRequests)
	return float64(requests) / time.Since(begun).Seconds(), err
}
