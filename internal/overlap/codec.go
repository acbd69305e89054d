package overlap

import "time"

// Encoder and Decoder list the methods of wire.Encoder and wire.Decoder that this package needs, so that it does not
// have to import fsm/wire.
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

// Encode appends the plan to e, in the form in which a node sends it to its agents: the fields Distant, Pipelined,
// Rate, Trip, Fsync, Wakeup.Run and Wakeup.Wait, with durations in nanoseconds.
func (p Plan) Encode(e Encoder) {
	e.Bool(p.Distant)
	e.Bool(p.Pipelined)
	e.Uint(uint64(p.Rate))
	for _, duration := range []time.Duration{p.Trip, p.Fsync, p.Wakeup.Run, p.Wakeup.Wait} {
		e.Uint(uint64(duration))
	}
}

// DecodePlan decodes what Plan.Encode has written. It caps the durations at an hour, so that multiplying them in the
// overlap rule cannot overflow.
func DecodePlan(d Decoder) (p Plan) {
	p.Distant = d.Bool()
	p.Pipelined = d.Bool()
	p.Rate = float64(d.Uint())
	for _, duration := range []*time.Duration{&p.Trip, &p.Fsync, &p.Wakeup.Run, &p.Wakeup.Wait} {
		*duration = time.Duration(min(d.Uint(), uint64(time.Hour)))
	}
	return p
}
