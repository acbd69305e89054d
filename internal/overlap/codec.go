package overlap

import "time"

// Encoder and Decoder are those of package fsm/wire, which shared code does not import.
type (
	Encoder interface {
		Bool(bool)
		Uint(uint64)
	}
	Decoder interface {
		Bool() bool
		Uint() uint64
	}
)

// Encode appends distant | pipelined | rate | nanoseconds of trip, fsync, run and wait. That is how a node tells its agents.
func (p Plan) Encode(e Encoder) {
	e.Bool(p.Distant)
	e.Bool(p.Pipelined)
	e.Uint(uint64(p.Rate))
	for _, duration := range []time.Duration{p.Trip, p.Fsync, p.Wakeup.Run, p.Wakeup.Wait} {
		e.Uint(uint64(duration))
	}
}

// DecodePlan reads what Encode has appended. It bounds the durations, so that the rule's products cannot overflow.
func DecodePlan(d Decoder) (p Plan) {
	p.Distant = d.Bool()
	p.Pipelined = d.Bool()
	p.Rate = float64(d.Uint())
	for _, duration := range []*time.Duration{&p.Trip, &p.Fsync, &p.Wakeup.Run, &p.Wakeup.Wait} {
		*duration = time.Duration(min(d.Uint(), uint64(time.Hour)))
	}
	return p
}
