package main

import (
	"fmt"
	"io"
	"time"
)

// measure returns a sample for each benchmark and round. It finishes one load before it begins the next, so that no server
// cools down between its rounds.
func measure(s *servers, o options, progress io.Writer) (map[benchmark][]sample, error) {
	results := map[benchmark][]sample{}
	for _, step := range o.plan() {
		c := &contest{servers: s, o: o, rates: map[benchmark]float64{}}
		for _, t := range step.targets {
			err := c.enter(benchmark{step.load, t})
			if err != nil {
				return nil, err
			}
		}
		for round := range o.rounds {
			turns, err := c.round(round)
			if err != nil {
				return nil, err
			}
			for _, b := range c.entered {
				got := meanOf(turns[b])
				results[b] = append(results[b], got)
				fmt.Fprintf(progress, "round %d: %-38s %9.0f ops/s  p50 %6.2f ms  p99 %6.2f ms  %21s µs  others %.2f CPUs\n", round+1, b, got.rate, got.p50, got.p99, costs([]sample{got}), got.others)
			}
		}
	}
	if len(results) == 0 {
		return nil, errNothingToRun
	}
	return results, nil
}

// contest compares several targets under one load.
type contest struct {
	servers *servers
	o       options
	entered []benchmark
	rates   map[benchmark]float64 // of the last turn; they give the number of requests for the next one
}

// enter warms up a benchmark and adds it, unless --only leaves it out.
func (c *contest) enter(b benchmark) error {
	if !c.o.selects(b.String()) {
		return nil
	}
	requests := c.o.warmUp * max(20, b.clients*b.pipeline)
	if b.load == expressLoad {
		requests *= 50 // Node.js keeps getting faster for some thousands of requests
	}
	got, err := c.servers.run(b, c.o, requests)
	if err != nil {
		return err
	}
	c.entered = append(c.entered, b)
	c.rates[b] = got.rate
	return nil
}

// round returns a sample for each benchmark and turn. The speed of a shared machine changes within seconds, and short turns
// spread such a change evenly over the targets.
func (c *contest) round(number int) (map[benchmark][]sample, error) {
	turns := max(1, c.o.turns)
	length := c.o.duration / time.Duration(turns)
	samples := map[benchmark][]sample{}
	for turn := range turns {
		first := number*turns + turn // the targets take turns at going first
		for i := range c.entered {
			b := c.entered[(first+i)%len(c.entered)]
			requests := max(1, int(c.rates[b]*length.Seconds()))
			got, err := c.servers.run(b, c.o, requests)
			if err != nil {
				return nil, err
			}
			c.rates[b] = got.rate
			samples[b] = append(samples[b], got)
		}
	}
	return samples, nil
}

// meanOf returns the mean of each figure of some samples.
func meanOf(samples []sample) (mean sample) {
	n := float64(len(samples))
	for _, s := range samples {
		mean.rate += s.rate / n
		mean.p50 += s.p50 / n
		mean.p99 += s.p99 / n
		mean.others += s.others / n
		mean.leader += s.leader / n
		mean.follower += s.follower / n
		mean.agent += s.agent / n
	}
	return mean
}
