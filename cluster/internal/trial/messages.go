package trial

import (
	"slices"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm/wire"
)

// Order is the leader's message of a round:
//
//	term | exchanges | ballast | count | { node | peer | nanoseconds taken | nanoseconds possible | disk | rounds | limps }
type Order struct {
	Term      uint64 // 0 if the sender does not lead, and only wants the report
	Exchanges int    // of a trial with each other voter; 0 for none
	Ballast   int    // bytes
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

// Report is a voter's answer. That of an earlier release ends after the disk report, and its Links are nil.
//
//	disk report | gone | longest | nanoseconds of the disk | count | { voter | nanoseconds | late }
type Report struct {
	rpc.DiskReport
	pace.Row
	Gone    bool     // its data directory is
	Late    []string // the voters to which its ordinary link is
	Longest int      // bytes of a message that it has sent since the last round

	Link *bus.Link // on which the report came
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

// readTime is bounded, so that no multiple overflows.
func readTime(d *wire.Decoder) time.Duration { return time.Duration(min(d.Uint(), uint64(time.Hour))) }
