package main

import (
	"math/rand/v2"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// capacityLoad is what each of three applications sends in --capacity.
type capacityLoad struct {
	name, title string
	kind        sessions.Kind
	concurrent  int // requests of one application
	run         func(addr string, s share) error
}

// minCapacitySessions gives each worker of any load a session of its own.
const minCapacitySessions = 2000

// share is one application's part of a run.
type share struct {
	site
	zone, concurrent, requests int
}

var capacityLoads = []capacityLoad{
	{"express", "Express on one connection", sessions.Express, 300, sendExpress(10)},
	{"saving", "Express that saves on every page", sessions.Express, 300, sendExpress(1)},
	{"pool", "Laravel with a pool", sessions.Laravel, 100, sendFromPool},
	{"phpredis", "PHP with phpredis's handler", sessions.PHP, 32, sendPages(phpredis)},
	{"handler", "PHP with the recipe", sessions.PHP, 32, sendPages(phpHandler)},
	{"spring", "Spring on one connection", sessions.Spring, 100, sendSpring},
}

// capacitySite returns the sessions of a kind. Those of Spring are seven times as large as the others, so it has a quarter as
// many, with which nine processes still fit into the memory of one machine.
func capacitySite(kind sessions.Kind, o options) site {
	if kind == sessions.Spring {
		return site{kind: kind, count: o.sessions / 4}
	}
	return site{kind: kind, count: o.sessions}
}

// sendExpress has one request in so many save its session, and the others extend theirs.
func sendExpress(saves int) func(string, share) error {
	return func(addr string, s share) error {
		a := &application{site: s.site, saves: saves, left: s.requests}
		return a.run(addr, s.concurrent)
	}
}

// sendSpring has all workers share a connection, as Lettuce does.
func sendSpring(addr string, s share) error {
	conn, err := harness.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := connection{conn: conn, shared: true}
	return s.inWorkers(func(next func() (webSession, bool)) (err error) {
		for session, ok := next(); ok && err == nil; session, ok = next() {
			err = c.converse(spring(session))
		}
		return err
	})
}

func sendFromPool(addr string, s share) error {
	return s.inWorkers(func(next func() (webSession, bool)) error {
		conn, err := harness.Dial(addr)
		if err != nil {
			return err
		}
		defer conn.Close()
		c := connection{conn: conn}
		for session, ok := next(); ok && err == nil; session, ok = next() {
			err = c.converse(laravel(session))
		}
		return err
	})
}

func sendPages(page func(webSession) []exchange) func(string, share) error {
	return func(addr string, s share) error {
		return s.inWorkers(func(next func() (webSession, bool)) (err error) {
			for session, ok := next(); ok && err == nil; session, ok = next() {
				err = phpPage(addr, page(session))
			}
			return err
		})
	}
}

// inWorkers runs the concurrent workers of an application. Each calls next for the session of its next request, until the
// application has sent enough. No two workers have the same session, so none waits for a lock.
func (s share) inWorkers(work func(next func() (webSession, bool)) error) error {
	var workers errgroup.Group
	var begun atomic.Int64
	all := zoneCount * s.concurrent
	for i := range s.concurrent {
		worker := s.zone*s.concurrent + i
		workers.Go(func() error {
			return work(func() (webSession, bool) {
				return s.session(rand.IntN(s.count/all)*all + worker), begun.Add(1) <= int64(s.requests)
			})
		})
	}
	return workers.Wait()
}
