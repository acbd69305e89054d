package overlap

import (
	"time"

	"holdfast/fsm/wire"
)

// Encode appends distant | pipelined | rate | nanoseconds of trip, fsync, run and wait. That is how a node tells its agents.
func (p Plan) Encode(e *wire.Encoder) {
	e.Bool(p.Distant)
	e.Bool(p.Pipelined)
	e.Uint(uint64(p.Rate))
	for _, duration := range []time.Duration{p.Trip, p.Fsync, p.Wakeup.Run, p.Wakeup.Wait} {
		e.Uint(uint64(duration))
	}
}

// DecodePlan reads what Encode has appended. It bounds the durations, so that the rule's products cannot overflow.
func DecodePlan(d *wire.Decoder) (p Plan) {
	p.Distant = d.Bool()
	p.Pipelined = d.Bool()
	p.Rate = float64(d.Uint())
	for _, duration := range []*time.Duration{&p.Trip, &p.Fsync, &p.Wakeup.Run, &p.Wakeup.Wait} {
		*duration = time.Duration(min(d.Uint(), uint64(time.Hour)))
	}
	return p
}
