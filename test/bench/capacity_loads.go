package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/kit/harness"
)

// capacityLoad is what each of three applications sends in --capacity.
type capacityLoad struct {
	name, title string
	concurrent  int // requests of one application
	run         func(addr string, s share) error
}

// minCapacityKeys gives each worker of any load a session of its own.
const minCapacityKeys = 1000

// share is one application's part of a run.
type share struct{ zone, concurrent, requests, keys int }

var capacityLoads = []capacityLoad{
	{"express", "Express on one connection", 300, sendExpress},
	{"pool", "A pool", 100, sendFromPool},
	{"phpredis", "PHP with phpredis's handler", 32, sendPages(phpredis)},
	{"handler", "PHP with the recipe", 32, sendPages(phpHandler)},
}

// Express has its own sessions, because its light client saves values that the other loads would not recognize.
const expressPrefix, pooledPrefix = "key:", "pooled:"

func pooledSession(number int) webSession {
	return webSession{key: fmt.Sprintf("%s%012d", pooledPrefix, number), now: time.Now()}
}

func prepareCapacity(server *harness.Node, keys int) error {
	save := func(i int) []string { return pooledSession(i).set().args }
	return errors.Join(preparePHP(server), fill(server.Addr, keys), harness.Fill(server.Addr, keys, save))
}

func sendExpress(addr string, s share) error {
	dice := rand.New(rand.NewPCG(uint64(s.zone), uint64(s.requests)))
	a := &application{prefix: expressPrefix, keys: s.keys, saves: 10, left: s.requests, dice: dice}
	return a.run(addr, s.concurrent)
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
		dice := rand.New(rand.NewPCG(uint64(worker), uint64(s.requests)))
		workers.Go(func() error {
			return work(func() (webSession, bool) {
				return pooledSession(dice.IntN(s.keys/all)*all + worker), begun.Add(1) <= int64(s.requests)
			})
		})
	}
	return workers.Wait()
}
