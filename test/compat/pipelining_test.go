package compat

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// However a client paces its writes and reads, it gets the bytes that Redis sends for the same commands.
func TestDifferentialPipelining(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	redis := endpoint{network: "tcp", process: suite.StartRedis(t)}
	redis.address = redis.process.Addr
	endpoints := startEndpoints(t)
	dice := rand.New(rand.NewPCG(harness.Seed(t), 0))
	for round := range need.Count(4, 300) {
		e := endpoints[round%len(endpoints)]
		b := randomBehaviour(dice)
		w := workload{prefix: fmt.Sprint("round", round, ":"), value: strings.Repeat("v", oneOf(dice, 100, 500, 3000))}
		w.store(t, redis.process)
		w.store(t, e.process)
		pipelines := w.random(dice, b.HalfCloses)

		// Redis drops its unsent replies when a client half-closes, whereas Holdfast sends them, as both do after QUIT.
		reference := b
		reference.HalfCloses = false
		want, err := reference.converse(redis, pipelines...)
		if err != nil {
			t.Fatalf("round %d: Redis, for a client with %+v: %v", round, b, err)
		}
		got, err := b.converse(e, pipelines...)
		if err != nil || got != want {
			t.Fatalf("round %d: %s, for a client with %+v: got %v and the error %v, want %v", round, e.name, b, got, err, want)
		}
	}
}

// workload makes pipelines whose keys have a prefix.
type workload struct{ prefix, value string }

// store writes the keys that the pipelines read.
func (w workload) store(t *testing.T, server *harness.Node) {
	suite.MustDo(t, server, "SET", w.prefix+"session", w.value)
	suite.MustDo(t, server, "SETRANGE", w.prefix+"long", "300000", "x")
}

// random returns a few pipelines, of which the larger ones outgrow all socket buffers. Each consists of runs of about n commands, or
// fewer costly ones. After a half-close, a write that a busy agent cannot send within a second is dropped, so such a client only reads.
func (w workload) random(dice *rand.Rand, halfCloses bool) []pipeline {
	runs := []func(p *pipeline, n int){w.reads, w.reads, w.longReads, w.echoes, w.errors}
	if !halfCloses {
		runs = append(runs, w.increments, w.writes, w.transaction, w.pops)
	}
	pipelines := make([]pipeline, 1+dice.IntN(3))
	if dice.IntN(4) == 0 { // its replies then share a queue with messages
		pipelines[0].add(5, "CLIENT", "TRACKING", "ON", "OPTIN")
	}
	for i := range pipelines {
		for range 1 + dice.IntN(4) {
			run := oneOf(dice, runs...)
			run(&pipelines[i], oneOf(dice, 1, 300, 5000, 20000))
		}
	}
	return pipelines
}

func (w workload) reads(p *pipeline, n int) {
	for range n {
		p.add(len(w.value), "GET", w.prefix+"session")
	}
}

func (w workload) longReads(p *pipeline, n int) {
	for range 1 + n/1000 {
		p.add(300000, "GET", w.prefix+"long")
	}
}

func (w workload) increments(p *pipeline, n int) {
	for range n {
		p.add(4, "INCR", w.prefix+"count")
	}
}

func (w workload) writes(p *pipeline, n int) {
	for range 1 + n*100/len(w.value) {
		p.add(5, "SET", w.prefix+"written", w.value)
	}
}

func (w workload) echoes(p *pipeline, n int) {
	for range 1 + n*300/len(w.value) {
		p.add(len(w.value), "ECHO", w.value)
	}
}

func (w workload) transaction(p *pipeline, n int) {
	p.add(5, "MULTI")
	w.increments(p, n)
	w.reads(p, n/20)
	p.add(4, "EXEC")
}

// pops has blocking commands that find something, and one that waits for its timeout.
func (w workload) pops(p *pipeline, n int) {
	p.add(5, "BLPOP", w.prefix+"jobs", "0.01")
	p.add(4, "RPUSH", w.prefix+"jobs", "first")
	p.add(5, "DEL", w.prefix+"stream")
	p.add(5, "XADD", w.prefix+"stream", "1-1", "field", "value")
	w.reads(p, n/10)
	p.add(5, "BLPOP", w.prefix+"jobs", "0")
	p.add(5, "XREAD", "BLOCK", "0", "STREAMS", w.prefix+"stream", "0")
}

func (w workload) errors(p *pipeline, n int) {
	for range n {
		p.add(20, "GET")
	}
}
