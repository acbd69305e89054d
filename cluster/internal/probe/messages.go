package probe

import (
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// Plan is the message that the leader sends to every voter in each round. It says which probes to run, distributes the
// leader's verdicts, and is answered with a Report. Its encoding is:
//
//	term | exchanges | padding | count | { node | peer | latency ns | baseline ns | disk | rounds | degraded }
type Plan struct {
	Term      uint64 // the leader's term; 0 if the sender does not lead and only wants the report
	Exchanges int    // round trips in the probe of each other voter; 0 requests no probes
	Padding   int    // bytes of padding in the first exchange of each probe
	Suspects  []degradation.Suspect
}

func (o Plan) encode() []byte {
	var e wire.Encoder
	e.Uint(o.Term)
	e.Uint(uint64(o.Exchanges))
	e.Uint(uint64(o.Padding))
	e.Uint(uint64(len(o.Suspects)))
	for _, c := range o.Suspects {
		e.String(c.Node)
		e.String(c.Peer)
		e.Uint(uint64(c.Latency))
		e.Uint(uint64(c.Baseline))
		e.Bool(c.Disk)
		e.Uint(uint64(c.Rounds))
		e.Bool(c.Degraded)
	}
	return e.Buf
}

func readPlan(d *wire.Decoder) Plan {
	o := Plan{Term: d.Uint(), Exchanges: int(min(d.Uint(), degradation.Exchanges)), Padding: readBytes(d)}
	for range d.Count() {
		subject := degradation.Subject{Node: d.String(), Peer: d.String()}
		slowdown := degradation.Slowdown{Subject: subject, Latency: readTime(d), Baseline: readTime(d), Disk: d.Bool()}
		o.Suspects = append(o.Suspects, degradation.Suspect{Slowdown: slowdown, Record: degradation.Record{Rounds: uint16(d.Uint()), Degraded: d.Bool()}})
	}
	return o
}

// Report is a voter's answer to a Plan: the state of its disk and its latest probe results. The report of an earlier
// release ends after the disk report, and its Links are nil. The encoding is:
//
//	disk report | gone | longest | disk ns | count | { voter | latency ns | late }
type Report struct {
	rpc.DiskReport
	degradation.Row
	Gone    bool     // the voter's data directory was deleted, moved or replaced
	Late    []string // ids of the voters whose reply to the reporting voter's periodic clock request is overdue
	Longest int      // size in bytes of the longest message that the voter has sent since the last round

	Link *bus.Link // the probes' own connection, on which the report arrived; nil in this node's own report
}

func (r Report) encode() []byte {
	var e wire.Encoder
	r.Encode(&e)
	e.Bool(r.Gone)
	e.Uint(uint64(r.Longest))
	e.Uint(uint64(r.Disk))
	e.Uint(uint64(len(r.Links)))
	for id, latency := range r.Links {
		e.String(id)
		e.Uint(uint64(latency))
		e.Bool(slices.Contains(r.Late, id))
	}
	return e.Buf
}

func readReport(d *wire.Decoder) Report {
	r := Report{DiskReport: rpc.ReadDiskReport(d)}
	if d.Left() == 0 {
		return r
	}
	r.Gone, r.Longest = d.Bool(), readBytes(d)
	r.Row = degradation.Row{Disk: readTime(d), Links: map[string]time.Duration{}}
	for range d.Count() {
		id := d.String()
		r.Links[id] = readTime(d)
		if d.Bool() {
			r.Late = append(r.Late, id)
		}
	}
	return r
}

func readBytes(d *wire.Decoder) int { return int(min(d.Uint(), degradation.MaxPadding)) }

// readTime decodes a duration and caps it at an hour, so that multiplying it cannot overflow.
func readTime(d *wire.Decoder) time.Duration { return time.Duration(min(d.Uint(), uint64(time.Hour))) }
