package resp

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/internal/routes"
	"holdfast/resp/internal/grant"
)

// flights has the batches of a connection that are on their way while it reads further commands. Either all are in one chain, or all
// are reads outside the log: a read that is lost could not be repeated once a later write has run.
//
// Only the connection's goroutine uses it, and a flight that lands wakes that. Together, flights are no larger than one batch may be.
type flights struct {
	env  *environment
	sock *socket

	list     []*flight   // in the client's order
	commands int         // in list, with those of early replies
	bytes    int         // of their input
	chain    sendChained // nil unless list has flights of a chain
	seen     uint64      // the least index that the next read in list must have seen

	// These are nil without reads.
	held     *atomic.Int64   // bytes of the replies that reads in list hold
	reads    context.Context // ends when they are dropped, so that other clients do not wait behind them
	endReads context.CancelFunc
}

// maxFlights bounds the goroutines and messages of one connection. Commands that have to wait for room share the next flight.
const maxFlights = 64

// maxSlowFlights is for reads of whole collections outside the log, whose size nobody checks. At an agent, each takes a connection.
const maxSlowFlights = 8

// flight is a batch on its way. It shares no memory with the connection's input.
type flight struct {
	batch
	begun time.Time
	use   grant.Use
	route routes.Route

	landed  chan struct{} // closed when the rest is set
	replies []fsm.Reply   // to the first commands; the others have not run, nor have those of later flights
	index   uint64        // that reads outside the log have seen; 0 if unknown
	err     error
}

func (f *flight) hasLanded() bool {
	select {
	case <-f.landed:
		return true
	default:
		return false
	}
}

func (fs *flights) empty() bool { return len(fs.list) == 0 }

// admits reports whether a batch can be sent behind the present flights, through the log or not.
func (fs *flights) admits(b *batch, logged bool) bool {
	cfg := &fs.env.cfg
	most := maxFlights
	if !logged && slices.ContainsFunc(b.rows, func(r *row) bool { return r.Flags&fsm.Fast == 0 }) {
		most = maxSlowFlights
	}
	hasRoom := len(fs.list) < most && fs.commands+b.length() <= cfg.GroupCommands && fs.bytes+b.bytes <= cfg.GroupBytes
	return fs.empty() || hasRoom && logged == (fs.chain != nil)
}

// send sends a copy of a batch that is admitted, and ends its turn when it lands. It returns false if the store does not take it.
func (fs *flights) send(store overlapper, b *batch, logged bool, use grant.Use, turn turn) bool {
	f := &flight{batch: b.clone(), begun: time.Now(), use: use, landed: make(chan struct{})}
	land := func(replies []fsm.Reply, err error) {
		if fs.env.admission != nil { // they may have to wait for a client that does not read
			replies = detach(replies)
		}
		f.replies, f.err = replies, err
		turn.end()
		close(f.landed)
		fs.sock.wake()
	}
	if logged {
		f.route = routes.Chain
		chain := fs.chain
		if chain == nil {
			chain = store.Chain(fs.sock.ctx)
		}
		if !chain(f.group, land) {
			return false
		}
		fs.chain = chain
	} else {
		f.route = routes.ReadFlight
		fs.read(store, f, land)
	}
	fs.list = append(fs.list, f)
	fs.commands += f.length()
	fs.bytes += f.bytes
	return true
}

// read runs a flight outside the log. It drops its replies if other flights hold many bytes already, and is then repeated.
func (fs *flights) read(store overlapper, f *flight, land func([]fsm.Reply, error)) {
	if fs.held == nil {
		fs.held = new(atomic.Int64)
		fs.reads, fs.endReads = context.WithCancel(fs.sock.ctx)
	}
	ctx, held, limit := fs.reads, fs.held, fs.env.cfg.GroupBytes
	fs.env.wg.Go(func() {
		replies, index, err := store.ReadIndexed(ctx, f.calls, limit)
		own := replyBytes(replies)
		if others := held.Add(own) - own; others > int64(limit) {
			replies = nil
		}
		f.index = index
		land(replies, err)
	})
}

func replyBytes(replies []fsm.Reply) (bytes int64) {
	for _, reply := range replies {
		bytes += int64(len(reply))
	}
	return bytes
}

// landed returns how many of the first flights have landed.
func (fs *flights) landed() (count int) {
	for count < len(fs.list) && fs.list[count].hasLanded() {
		count++
	}
	return count
}

// take removes the first flight, which has landed. A read that has overtaken the one before it loses its replies.
func (fs *flights) take() *flight {
	f := fs.list[0]
	fs.list = slices.Delete(fs.list, 0, 1)
	fs.commands -= f.length()
	fs.bytes -= f.bytes
	f.use.End()
	if fs.chain == nil && f.err == nil {
		fs.held.Add(-replyBytes(f.replies))
		if f.index < fs.seen {
			f.replies = nil
		}
		fs.seen = cmp.Or(f.index, math.MaxUint64) // nothing is known to follow an unknown state
	}
	if fs.empty() {
		fs.drop()
	}
	return f
}

// drop removes all flights, and returns them. Their outcomes are ignored.
func (fs *flights) drop() []*flight {
	dropped := fs.list
	for _, f := range dropped {
		f.use.End()
	}
	if fs.held != nil {
		fs.endReads()
	}
	fs.list, fs.chain = nil, nil
	fs.held, fs.reads, fs.endReads = nil, nil, nil
	fs.commands, fs.bytes, fs.seen = 0, 0, 0
	return dropped
}
