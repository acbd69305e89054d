package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// twins are the leaders of two clusters with the same sessions: without policies, and with the preset express.
type twins struct {
	clusters [2]*harness.Cluster
	leaders  [2]*harness.Node
	o        options
	out      io.Writer
}

// measurePolicies prints what session policies cost in memory and requests, and how long indexing and a revoke take.
func measurePolicies(s *servers, binary, dir string, o options, out io.Writer) (err error) {
	t, empty := &twins{o: o, out: out}, [2]int64{}
	for i, cluster := range []**harness.Cluster{&s.cluster, &s.second} {
		config := harness.Config{Binary: binary, Dir: filepath.Join(dir, strconv.Itoa(i)), Flags: o.flags}
		if i == 0 && o.before != "" {
			config.Binary = o.before
		}
		if *cluster, err = harness.New(config); err != nil {
			return err
		}
		t.clusters[i] = *cluster
		if err := errors.Join(os.Mkdir(config.Dir, 0o700), t.clusters[i].Start()); err != nil {
			return err
		}
		if t.leaders[i], err = t.clusters[i].Leader(); err != nil {
			return err
		}
		if empty[i], err = t.leaders[i].RSS(); err != nil {
			return err
		}
	}
	var fills errgroup.Group
	for _, n := range t.leaders {
		fills.Go(func() error { return sessions.Express.Fill(n.Addr, o.sessions) })
	}
	if err := fills.Wait(); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d Express sessions, %d for each user; the rate is the mean of %d rounds\n\n", o.sessions, sessions.PerUser, o.rounds)
	if err := t.index(); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%-34s %12s %12s %6s\n", "", "no policies", "preset", "ratio")
	return errors.Join(t.memory(empty), t.web(), t.revoke())
}

func (t *twins) row(name string, without, with float64, goal string) {
	fmt.Fprintf(t.out, "%-34s %12.2f %12.2f %6.2f  %s\n", name, without, with, with/without, goal)
}

// index sets the preset, and writes until the existing sessions are indexed.
func (t *twins) index() error {
	conn, err := t.leaders[1].Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	began, longest := time.Now(), time.Duration(0)
	err = sessions.Express.SetPreset(t.leaders[1])
	for indexed := false; err == nil && !indexed; {
		sent := time.Now()
		_, err = conn.Do("SESSION", "REVOKE", "USER", "nobody")
		if longest, indexed = max(longest, time.Since(sent)), err == nil; err != nil && strings.Contains(err.Error(), "TRYAGAIN") {
			err = nil
		}
	}
	fmt.Fprintf(t.out, "indexed in %.2f s; the slowest write meanwhile took %.1f ms\n", time.Since(began).Seconds(), longest.Seconds()*1000)
	return err
}

func (t *twins) memory(empty [2]int64) error {
	var resident, counted [2]float64
	if err := awaitTrim(t.o, t.leaders[:]...); err != nil {
		return err
	}
	for i, n := range t.leaders {
		rss, err := n.RSS()
		if err != nil {
			return err
		}
		info, err := n.Info("memory")
		if err != nil {
			return err
		}
		if counted[i], err = strconv.ParseFloat(info["used_memory_dataset"], 64); err != nil {
			return err
		}
		resident[i] = float64(rss - empty[i])
	}
	n := float64(t.o.sessions)
	t.row("resident bytes per session", resident[0]/n, resident[1]/n, "at most 1.30")
	t.row("bytes counted for maxmemory", counted[0]/n, counted[1]/n, "at most 1.30")
	return nil
}

// web runs the load of --web on both clusters in turn.
func (t *twins) web() error {
	l := web(100, 10)
	var samples [2][]sample
	requests := l.clients * 10 * t.o.warmUp
	for round := -1; round < t.o.rounds; round++ { // the first finds the number of requests
		for i, n := range t.leaders {
			s, err := webRequests(n.Addr, l, t.o.sessions, requests)
			if err == nil {
				err = awaitRest(t.clusters[i].Nodes...)
			}
			if err != nil {
				return err
			}
			if round >= 0 {
				samples[i] = append(samples[i], s)
			} else if i == 1 {
				requests = max(l.clients, int(s.rate*t.o.duration.Seconds()))
			}
		}
	}
	t.row("web requests per second", mean(samples[0], sample.getRate), mean(samples[1], sample.getRate), "at least 0.85")
	return nil
}

// revoke ends the sessions of some users: by DEL of their keys, and by SESSION REVOKE.
func (t *twins) revoke() error {
	var took [2][]float64
	var conns [2]*harness.Conn
	for i, n := range t.leaders {
		conn, err := n.Dial()
		if err != nil {
			return err
		}
		defer conn.Close()
		conns[i] = conn
	}
	for user := range min(t.o.sessions/sessions.PerUser, 100*t.o.rounds) {
		first := user * sessions.PerUser
		del := []string{"DEL"}
		for i := range sessions.PerUser {
			del = append(del, sessions.Express.Key(first+i))
		}
		for i, command := range [][]string{del, {"SESSION", "REVOKE", "USER", sessions.Express.User(first)}} {
			began := time.Now()
			if ended, err := conns[i].Do(command...); err != nil || ended != int64(len(del)-1) {
				return fmt.Errorf("%s of user %d ended %v of %d sessions: %v", command[0], user, ended, len(del)-1, err)
			}
			took[i] = append(took[i], time.Since(began).Seconds()*1000)
		}
	}
	slices.Sort(took[0])
	slices.Sort(took[1])
	t.row("ms for DEL, for a revoke", took[0][len(took[0])/2], took[1][len(took[1])/2], "about 1")
	return nil
}
