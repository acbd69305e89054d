package resp

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLatencyEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		c := l.dial(t)
		c.want("+OK\r\n", "CONFIG", "SET", "latency-monitor-threshold", "20")
		before := time.Now().Unix()
		c.want("+OK\r\n", "DEBUG", "SLEEP", "0.03")
		c.want("+OK\r\n", "DEBUG", "SLEEP", "0.06")
		s.Took("rdb-snapshot", 500*time.Millisecond)
		s.Took("rdb-snapshot", 19*time.Millisecond)
		latest := c.do("LATENCY", "LATEST")
		var took, longest int64
		fields := strings.Fields(latest) // *2 *4 $7 command :time :ms :ms *4 $12 rdb-snapshot ...
		if len(fields) != 13 || fields[3] != "command" || fields[9] != "rdb-snapshot" || fields[11] != ":500" {
			t.Fatalf("LATENCY LATEST: %q", latest)
		}
		took, _ = strconv.ParseInt(fields[5][1:], 10, 64)
		longest, _ = strconv.ParseInt(fields[6][1:], 10, 64)
		if took < 60 || longest < took || longest > 10000 {
			t.Errorf("LATENCY LATEST: %q", latest)
		}
		if history := strings.Fields(c.do("LATENCY", "HISTORY", "command")); len(history) < 4 || history[1] != "*2" || history[2] < ":"+strconv.FormatInt(before, 10) {
			t.Errorf("LATENCY HISTORY: %q", history)
		}
		if graph := c.do("LATENCY", "GRAPH", "rdb-snapshot"); !strings.Contains(graph, "rdb-snapshot - high 500 ms, low 500 ms (all time high 500 ms)\n") || strings.Count(graph, "#") != graphRows {
			t.Errorf("LATENCY GRAPH: %q", graph)
		}
		if doctor := c.do("LATENCY", "DOCTOR"); !strings.Contains(doctor, "at most 500 ms. Writes have waited for a snapshot") {
			t.Errorf("LATENCY DOCTOR: %q", doctor)
		}
		c.want("-ERR No samples available for event 'nosuch'\r\n", "LATENCY", "GRAPH", "nosuch")
		c.want(":1\r\n", "LATENCY", "RESET", "command", "nosuch")
		c.want("*0\r\n", "LATENCY", "HISTORY", "command")
		c.want(":1\r\n", "LATENCY", "RESET")
		c.want("*0\r\n", "LATENCY", "LATEST")
	})
}

// An event keeps only the longest time of each second, and a limited number of seconds.
func TestLatencySamples(t *testing.T) {
	var l latencyEvents
	for second := range int64(latencySamples + 40) {
		for _, ms := range []time.Duration{30, 50, 40} {
			l.add("command", (ms+time.Duration(second))*time.Millisecond, time.Unix(1000+second, 0))
		}
	}
	e := l.events["command"]
	first, last := e.samples[0], e.samples[len(e.samples)-1]
	if len(e.samples) != latencySamples || first != (latencySample{1040, 90 * time.Millisecond}) || last != (latencySample{1199, 249 * time.Millisecond}) {
		t.Errorf("%d samples from %v to %v", len(e.samples), first, last)
	}
	if graph := e.graph("command", time.Unix(1199+3600, 0)); !strings.Contains(graph, "high 249 ms, low 170 ms (all time high 249 ms)") {
		t.Error(graph)
	}
}

func TestLatencyHistogramReply(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	for range 3 {
		c.do("GET", "k")
	}
	c.do("CONFIG", "GET", "port")
	got := c.do("LATENCY", "HISTOGRAM", "get", "config", "set", "nosuch")
	if !strings.HasPrefix(got, "*4\r\n$3\r\nget\r\n*4\r\n$5\r\ncalls\r\n:3\r\n$14\r\nhistogram_usec\r\n") || !strings.Contains(got, "$10\r\nconfig|get\r\n") {
		t.Errorf("LATENCY HISTOGRAM: %q", got)
	}
	c.want("+OK\r\n", "CONFIG", "RESETSTAT")
	c.want("*0\r\n", "LATENCY", "HISTOGRAM", "get")
}
