package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/wire"
)

// Stage makes a request a step of a transaction that is too large for one log entry. From version 3 on, its commands are
// replicated in parts, which have no effect, and a last request without commands runs them all atomically. A step that does
// not follow the parts staged so far discards them, so a step without commands and parts is a discard.
type Stage struct {
	Number uint64 // of the transaction, chosen by its node or agent; 0 in any other request
	Parts  uint64 // staged before this step
}

// stagedPart is immutable. The state has all of them in the order of the log.
type stagedPart struct {
	origin, number uint64
	at             Millis // by Machine.steady
	bytes          uint64 // counted against Machine.MaxStaged
	request        []byte // encoded
	user           string // of the request
}

const (
	maxStagedBytes = 512 << 20
	minPartBytes   = 64 << 10 // bounds the number of parts

	// stagedCallWork is for decoding a command, and for its share of a rollback log that has outgrown the caches.
	stagedCallWork = 400

	// stagedLifetime frees the parts of a transaction whose discard was lost.
	stagedLifetime Millis = 120_000
)

var (
	errPartsGone  = NewError("ERR", "its commands took too long to replicate")
	errStagedFull = NewError("ERR", "large transactions would take too much memory together ("+MaxMemorySetting+")")
)

// QueuedBytes returns the memory that a command of a transaction takes until EXEC has ended, on each node.
func QueuedBytes(args [][]byte) int { return 256 + 64*len(args) + lineBytes(args) }

// MaxStaged returns the QueuedBytes that the staged transactions of one user may have together: 0 before version 3.
// It does not wait for the lock.
func (m *Machine) MaxStaged() int64 {
	if m.Version() < stagedTransactions {
		return 0
	}
	return m.progress.maxStaged.Load()
}

// StagedPool returns what the staged transactions of all users may have together, if those of one may have most. So none can take
// it all. Before version 4 they share most.
func StagedPool(most int64) int64 { return most + most/2 }

// mayStage reports whether a user may stage a part of some bytes.
func (tx *Tx) mayStage(user string, bytes uint64) bool {
	total, own := bytes, bytes
	most := int64(tx.m.requestLimits.staged)
	for _, p := range tx.m.staged {
		total += p.bytes
		if p.user == user || !tx.since(stagingShares) {
			own += p.bytes
		}
	}
	return own <= uint64(most) && total <= uint64(StagedPool(most))
}

// stage takes a step. It returns the reply, or nil if it has made r the whole transaction.
func (tx *Tx) stage(r *Request) Reply {
	m := tx.m
	isOwn := func(p stagedPart) bool { return p.origin == tx.origin && p.number == r.Stage.Number }
	var own []stagedPart
	var bytes uint64
	for _, p := range m.staged {
		if isOwn(p) {
			own = append(own, p)
		}
	}
	for _, call := range r.Calls {
		bytes += uint64(QueuedBytes(call.Args))
	}
	var err error
	switch {
	case uint64(len(own)) != r.Stage.Parts:
		err = errPartsGone
	case len(r.Calls) == 0:
		for _, p := range own {
			_, part := decodeRequest(&wire.Decoder{Buf: p.request}, &scratch{})
			r.Calls = append(r.Calls, part.Calls...)
			r.User = cmp.Or(r.User, part.User)
		}
		tx.work += stagedCallWork * len(r.Calls) // the first command checks it
	case !tx.mayStage(r.User, bytes):
		err = errStagedFull
	default:
		m.staged = append(slices.Clip(m.staged), stagedPart{
			origin:  tx.origin,
			number:  r.Stage.Number,
			at:      m.steady(m.clock),
			bytes:   max(bytes, minPartBytes),
			request: AppendRequest(make([]byte, 0, bytes), 0, Request{Calls: r.Calls, Multi: true, User: r.User, NoTouch: r.NoTouch}),
			user:    r.User,
		})
		return OK
	}
	m.dropStaged(isOwn)
	if err != nil {
		return Aborted(ErrorReply(err))
	}
	return nil
}

// dropStaged leaves the old list to the snapshots that have it.
func (m *Machine) dropStaged(drop func(stagedPart) bool) {
	m.staged = slices.DeleteFunc(slices.Clone(m.staged), drop)
}

func (m *Machine) expireStaged() {
	if oldest := m.steady(m.clock) - stagedLifetime; len(m.staged) > 0 && m.staged[0].at < oldest {
		m.dropStaged(func(p stagedPart) bool { return p.at < oldest })
	}
}

// stagedParts writes one field for each part: origin | number | at | bytes | request.
var stagedParts = part{
	aux: "holdfast-staged",
	freeze: func(s *state) frozenPart {
		all := s.staged
		return func(write func(suffix, value string)) {
			for _, p := range all {
				var e wire.Encoder
				e.Uint(p.origin)
				e.Uint(p.number)
				e.Uint(uint64(p.at))
				e.Uint(p.bytes)
				e.Bytes(p.request)
				write("", string(e.Buf))
			}
		}
	},
	decode: func(r *restorer, _ string, data []byte) error {
		d := wire.Decoder{Buf: data}
		p := stagedPart{origin: d.Uint(), number: d.Uint(), at: Millis(d.Uint()), bytes: d.Uint(), request: slices.Clone(d.Bytes())}
		if d.Err != nil || !(Section{Count: 1, Requests: p.request}).Valid() {
			return wire.ErrMalformed
		}
		_, request := decodeRequest(&wire.Decoder{Buf: p.request}, &scratch{})
		p.user = request.User
		r.staged = append(r.staged, p)
		return nil
	},
	adopt: func(to *Machine, from *state) { to.staged = from.staged },
}
