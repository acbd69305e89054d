package main

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// A web application has one connection to its store, or a few. Its client, such as node-redis, writes the
// commands of all concurrent requests into them. A request reads its session. Then it prolongs it, or
// one in ten saves it. The requests are not in step with each other.

// webLoads are the loads of --web: clients is the number of concurrent requests on all connections.
// TOUCH is the same for a few active users, whose sessions have the policy touch. It saves one
// session in a hundred. SAVE, which --outages uses, saves every session.
var webLoads = []load{
	web(1, 1), web(20, 1), web(100, 1), web(500, 1), web(20, 10), web(100, 10), web(500, 10),
	{command: "TOUCH", clients: 100, pipeline: 1, connections: 1},
}

func web(requests, connections int) load { return load{"WEB", requests, 1, connections} }

// activeUsers have the sessions of the load TOUCH.
var activeUsers = site{kind: sessions.Express, prefix: "active:", count: 1000}

// fillTouched stores the sessions of active users. In a cluster they may end 1 % later.
func fillTouched(server *harness.Node, policies bool) error {
	if policies {
		if err := setTouch(server, activeUsers.prefix, "1%"); err != nil {
			return err
		}
	}
	return activeUsers.storeInUse(server)
}

// webRequests runs a number of requests for any of the stored Express sessions, on several connections at the same time.
func webRequests(addr string, l load, stored, requests int) (s sample, err error) {
	var mu sync.Mutex
	var running sync.WaitGroup
	var took []time.Duration
	begun := time.Now()
	for range l.connections {
		running.Go(func() {
			a := &application{site: expressSite(stored), saves: 10, left: max(1, requests/l.connections)}
			switch l.command {
			case "TOUCH":
				a.site, a.saves = activeUsers, 100
			case "SAVE":
				a.saves = 1
			}
			failed := a.run(addr, l.clients/l.connections)
			mu.Lock()
			defer mu.Unlock()
			took = append(took, a.took...)
			if failed != nil {
				err = failed
			}
		})
	}
	running.Wait()
	if err != nil {
		return s, err
	}
	return sampleOf(took, time.Since(begun)), nil
}

// sampleOf summarizes the latencies of a run.
func sampleOf(took []time.Duration, elapsed time.Duration) (s sample) {
	s.rate = float64(len(took)) / elapsed.Seconds()
	slices.Sort(took)
	ms := func(share float64) float64 { return took[int(share*float64(len(took)-1))].Seconds() * 1000 }
	s.p50, s.p99 = ms(0.5), ms(0.99)
	return s
}

// application is one connection with its requests.
type application struct {
	site
	saves int // one request in so many saves its session
	left  int // requests to begin
	out   []byte
	took  []time.Duration

	waiting []*request // for a reply, in the order of the commands
}

type request struct {
	key    string
	number int // of the key
	begun  time.Time
	read   bool // the session has been read
}

func (a *application) run(addr string, concurrent int) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	in := bufio.NewReaderSize(conn, 256<<10)
	for range concurrent {
		if r := a.begin(); r != nil && rand.IntN(2) == 0 { // it has read its session already
			a.save(r)
		} else if r != nil {
			a.send(r, "GET", r.key)
		}
	}
	for len(a.waiting) > 0 {
		// Like node-redis: write what the replies that have arrived have led to, then read again.
		if _, err := conn.Write(a.out); err != nil {
			return err
		}
		a.out = a.out[:0]
		for first := true; len(a.waiting) > 0 && (first || in.Buffered() > 0); first = false {
			if err := skipReply(in); err != nil {
				return err
			}
			r := a.waiting[0]
			if a.waiting = a.waiting[1:]; !r.read {
				a.save(r)
				continue
			}
			a.took = append(a.took, time.Since(r.begun))
			if r = a.begin(); r != nil {
				a.send(r, "GET", r.key)
			}
		}
	}
	return nil
}

// begin returns a new request, or nil if there were enough.
func (a *application) begin() *request {
	if a.left == 0 {
		return nil
	}
	a.left--
	n := rand.IntN(a.count)
	return &request{key: a.key(n), number: n, begun: time.Now()}
}

// save sends the second command of a request.
func (a *application) save(r *request) {
	r.read = true
	if rand.IntN(a.saves) == 0 {
		a.send(r, "SET", r.key, a.kind.Value(r.number, anyVersion()), "EX", ttlSeconds)
	} else {
		a.send(r, "EXPIRE", r.key, ttlSeconds)
	}
}

func (a *application) send(r *request, args ...string) {
	a.out = harness.AppendCommand(a.out, args...)
	a.waiting = append(a.waiting, r)
}

// skipReply reads a reply that is no array. An error reply is an error, and so is one that says that a session is missing.
func skipReply(in *bufio.Reader) error {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return err
	}
	switch {
	case line[0] == '-', string(line) == "$-1\r\n", string(line) == ":0\r\n":
		return fmt.Errorf("answered %q", line)
	case line[0] == '$':
		n, err := strconv.Atoi(string(line[1 : len(line)-2]))
		if err != nil {
			return err
		}
		_, err = in.Discard(n + 2)
		return err
	}
	return nil
}
