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

var loopbackLoads = map[string]loopbackLoad{
	"extend": {"20 requests on one connection, no saves", math.MaxInt},
	"web":    {"20 requests on one connection, one in ten saves", 10},
}

// runOnLoopback runs a trial as fast as its store answers. A short first run warms it up and finds the number of requests.
func (w *world) runOnLoopback(t zoneTrial, round int) (got outcome, err error) {
	if w.rates[t] == 0 {
		w.rates[t], err = w.saturate(t, 10*w.o.warmUp*loopbackRequests, round)
		if err != nil {
			return got, err
		}
	}
	requests := max(1, int(w.rates[t]*w.o.duration.Seconds()))
	got.log, err = w.logWorkDuring(t.store, func() (err error) {
		got.rate, err = w.saturate(t, requests, round)
		return err
	})
	w.rates[t] = got.rate
	return got, err
}

// saturate runs a number of requests, and returns how many that were per second.
func (w *world) saturate(t zoneTrial, requests, round int) (float64, error) {
	begun := time.Now()
	err := t.sendAll(w.addr(t.store, 0), requests, round)
	return float64(requests) / time.Since(begun).Seconds(), err
}

func (t zoneTrial) sendAll(addr string, requests, round int) error {
	dice := rand.New(rand.NewPCG(uint64(round), uint64(requests)))
	a := &application{prefix: t.keyPrefix(), keys: activeUsers, saves: loopbackLoads[t.load].saves, left: requests, dice: dice}
	return a.run(addr, loopbackRequests)
}
