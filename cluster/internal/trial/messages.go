package trial

import (
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// Plan is the message that the leader sends to every voter in each round. It says which probes to run, distributes the
// leader's verdicts, and is answered with a Report. Its encoding is:
//
//	term | exchanges | padding | count | { node | peer | latency ns | baseline ns | disk | rounds | degraded }
type Order struct {
	Term      uint64 // the leader's term; 0 if the sender does not lead and only wants the report
	Exchanges int    // round trips in the probe of each other voter; 0 requests no probes
	Ballast   int    // bytes of padding in the first exchange of each probe
	Cases     []pace.Case
}

func (o Order) encode() []byte {
	var e wire.Encoder
	e.Uint(o.Term)
	e.Uint(uint64(o.Exchanges))
	e.Uint(uint64(o.Ballast))
	e.Uint(uint64(len(o.Cases)))
	for _, c := range o.Cases {
		e.String(c.Node)
		e.String(c.Peer)
		e.Uint(uint64(c.Takes))
		e.Uint(uint64(c.Could))
		e.Bool(c.Disk)
		e.Uint(uint64(c.Rounds))
		e.Bool(c.Limps)
	}
	return e.Buf
}

func readOrder(d *wire.Decoder) Order {
	o := Order{Term: d.Uint(), Exchanges: int(min(d.Uint(), pace.Exchanges)), Ballast: readBytes(d)}
	for range d.Count() {
		subject := pace.Subject{Node: d.String(), Peer: d.String()}
		limp := pace.Limp{Subject: subject, Takes: readTime(d), Could: readTime(d), Disk: d.Bool()}
		o.Cases = append(o.Cases, pace.Case{Limp: limp, Record: pace.Record{Rounds: uint16(d.Uint()), Limps: d.Bool()}})
	}
	return o
}

// Report is a voter's answer to a Plan: the state of its disk and its latest probe results. The report of an earlier
// release ends after the disk report, and its Links are nil. The encoding is:
//
//	disk report | gone | longest | disk ns | count | { voter | latency ns | late }
type Report struct {
	rpc.DiskReport
	pace.Row
	Gone    bool     // the voter's data directory was deleted, moved or replaced
	Late    []string // the voters whose periodic reply on the reporting voter's main link is overdue
	Longest int      // size in bytes of the longest message that the voter has sent since the last round

	Link *bus.Link // the side link on which the report arrived; nil in this node's own report
}

func (r Report) encode() []byte {
	var e wire.Encoder
	r.Encode(&e)
	e.Bool(r.Gone)
	e.Uint(uint64(r.Longest))
	e.Uint(uint64(r.Disk))
	e.Uint(uint64(len(r.Links)))
	for id, takes := range r.Links {
		e.String(id)
		e.Uint(uint64(takes))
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
	r.Row = pace.Row{Disk: readTime(d), Links: map[string]time.Duration{}}
	for range d.Count() {
		id := d.String()
		r.Links[id] = readTime(d)
		if d.Bool() {
			r.Late = append(r.Late, id)
		}
	}
	return r
}

func readBytes(d *wire.Decoder) int { return int(min(d.Uint(), pace.MaxBallast)) }

// readTime decodes a duration and caps it at an hour, so that multiplying it cannot overflow.
func readTime(d *wire.Decoder) time.Duration { return time.Duration(min(d.Uint(), uint64(time.Hour))) }
