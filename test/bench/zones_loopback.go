package main

import (
	"math"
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
func (w *world) runOnLoopback(t zoneTrial, _ int) (got outcome, err error) {
	if w.rates[t] == 0 {
		w.rates[t], err = w.saturate(t, 10*w.o.warmUp*loopbackRequests)
		if err != nil {
			return got, err
		}
	}
	requests := max(1, int(w.rates[t]*w.o.duration.Seconds()))
	got.log, err = w.logWorkDuring(t.store, func() (err error) {
		got.rate, err = w.saturate(t, requests)
		return err
	})
	w.rates[t] = got.rate
	return got, err
}

// saturate runs a number of requests, and returns how many that were per second.
func (w *world) saturate(t zoneTrial, requests int) (float64, error) {
	a := &application{site: t.site(), saves: loopbackLoads[t.load].saves, left: requests}
	begun := time.Now()
	err := a.run(w.addr(t.store, 0), loopbackRequests)
	return float64(requests) / time.Since(begun).Seconds(), err
}
