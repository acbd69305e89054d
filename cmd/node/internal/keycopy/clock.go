package keycopy

import (
	"context"
	"strconv"
	"time"
)

const (
	clockMaxAge        = 5 * time.Second      // how long a measurement of a server's clock stays valid
	clockSamples       = 3                    // maximum samples per measurement; the fastest round trip counts
	clockGoodRoundTrip = 5 * time.Millisecond // a round trip this short needs no further sample
)

// clock converts deadlines between a server's clock and this machine's. The zero value stands for a server that does
// not reveal its time or is older than Redis 7: deadlines are then transferred as TTLs, and expire late by the time in
// transit.
type clock struct {
	known    bool
	ahead    int64 // milliseconds by which the server's clock is ahead of this machine's
	measured time.Time
}

// syncClocks measures the clock offset of each primary whose last measurement is older than clockMaxAge.
func (s *side) syncClocks(ctx context.Context) error {
	if err := s.ensureDiscovered(ctx); err != nil || s.major < 7 {
		return err
	}
	now := command{"TIME"}
	if s.holdfast { // TIME returns a node's own clock; a script sees the cluster's clock, by which keys expire
		now = command{"EVAL_RO", "return redis.call('TIME')", 0}
	}
	for _, address := range s.primaries {
		if time.Since(s.clocks[address].measured) < clockMaxAge {
			continue
		}
		best, fastest := clock{measured: time.Now()}, time.Second // a sample slower than 1 s is too imprecise to use
		for i := 0; i < clockSamples && fastest > clockGoodRoundTrip; i++ {
			asked, c := time.Now(), newCall("", now)
			if err := s.at(ctx, address, anyDB, c); err != nil {
				return err
			}
			trip := time.Since(asked)
			seconds, err := strconv.ParseInt(text(nth(c.replies[0], 0)), 10, 64)
			if err != nil {
				break
			}
			if trip >= fastest {
				continue
			}
			fastest = trip
			micros, _ := strconv.ParseInt(text(nth(c.replies[0], 1)), 10, 64)
			ahead := time.Unix(seconds, micros*1000).Sub(asked.Add(trip / 2))
			if ahead.Abs() <= trip/2+2*time.Millisecond {
				// Treat an offset within the measurement error as zero, so that deadlines are copied exactly.
				ahead = 0
			}
			best.known, best.ahead = true, ahead.Milliseconds()
		}
		s.clocks[address] = best
	}
	return nil
}

func (s *side) clockOf(key string) clock { return s.clocks[s.ownerOf(key)] }

// either chooses between two variants of a command or option. It returns its first argument, the variant that takes an
// absolute time, if the server's clock is known, and otherwise its second, the variant that takes a TTL.
func (c clock) either(deadline, ttl string) string {
	if c.known {
		return deadline
	}
	return ttl
}

// read converts a reply to PEXPIRETIME (if the server's clock is known) or PTTL (if not) into a deadline on this
// machine's clock. It returns the zero time for a negative reply.
func (c clock) read(reply int64) time.Time {
	const latest = 1 << 62 // caps the reply, so that the arithmetic cannot overflow
	switch {
	case reply < 0:
		return time.Time{}
	case c.known:
		return time.UnixMilli(min(reply, latest) - c.ahead)
	}
	return time.UnixMilli(time.Now().UnixMilli() + min(reply, latest))
}

// write converts a deadline on this machine's clock into the argument of PEXPIREAT (if the server's clock is known) or
// PEXPIRE (if not). The result is at least 1.
func (c clock) write(deadline time.Time) int64 {
	if c.known {
		return max(deadline.UnixMilli()+c.ahead, 1)
	}
	return max(deadline.UnixMilli()-time.Now().UnixMilli(), 1)
}
