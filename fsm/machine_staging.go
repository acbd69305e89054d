package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/wire"
)

// Stage makes a request one step of a staged transaction, which is a transaction too large for one log entry. Its
// commands are replicated in parts, which are only stored, and a final step without commands runs them all atomically.
// A step whose Parts differs from the number of parts stored so far discards those parts, so a step with no commands
// and Parts 0 discards the transaction. Staging needs cluster version 3.
type Stage struct {
	Number uint64 // identifies the transaction within its node or agent; 0 if the request is not staged
	Parts  uint64 // number of parts staged before this step
}

// stagedPart is one stored part of a staged transaction. It is immutable, and state.staged has all parts in log order.
type stagedPart struct {
	incarnation, number uint64
	at                  Millis // when the part was staged, on the clock that corrections do not set back: see state.steady
	bytes               uint64 // the part's size as counted against Machine.MaxStaged
	request             []byte // the part's commands, encoded by AppendRequest
	user                string // Request.User of the part
}

const (
	maxStagedBytes = 512 << 20
	minPartBytes   = 64 << 10 // each part counts as at least this size, which bounds the number of parts

	// stagedCallWork is the extra work, in instructions, that each command of a staged transaction counts against the
	// work limit. It covers decoding the command, and its share of a rollback log that has outgrown the CPU caches.
	stagedCallWork = 400

	// stagedLifetime is how long a staged part is kept. It frees the parts of an abandoned transaction if the request
	// to discard them was lost.
	stagedLifetime Millis = 120_000
)

var (
	errPartsGone  = NewError("ERR", "its commands took too long to replicate")
	errStagedFull = NewError("ERR", "large transactions would take too much memory together ("+MaxMemorySetting+")")
)

// QueuedBytes estimates the memory that one queued command of a transaction takes on each node until EXEC has finished.
func QueuedBytes(args [][]byte) int { return 256 + 64*len(args) + lineBytes(args) }

// MaxStaged returns the limit on the total QueuedBytes of one ACL user's staged transactions, or 0 before cluster
// version 3. It takes no lock.
func (m *Machine) MaxStaged() int64 {
	if m.Version() < stagedTransactions {
		return 0
	}
	return m.progress.maxStaged.Load()
}

// StagedPool returns the limit on the staged transactions of all ACL users: 1.5 times perUser, so that one user cannot
// starve the others. Before cluster version 4, all users share perUser.
func StagedPool(perUser int64) int64 { return perUser + perUser/2 }

// mayStage reports whether a further part of the given size fits into both the ACL user's limit and StagedPool.
func (tx *Tx) mayStage(user string, bytes uint64) bool {
	total, own := bytes, bytes
	perUser := int64(tx.m.requestLimits.staged)
	for _, p := range tx.m.staged {
		total += p.bytes
		if p.user == user || !tx.since(stagingShares) {
			own += p.bytes
		}
	}
	return own <= uint64(perUser) && total <= uint64(StagedPool(perUser))
}

// stage processes one step of a staged transaction, and returns the step's reply. For the final step it returns nil,
// after filling r with the commands of all parts for the caller to run.
func (tx *Tx) stage(r *Request) Reply {
	m := tx.m
	isOwn := func(p stagedPart) bool { return p.incarnation == tx.incarnation && p.number == r.Stage.Number }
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
			r.Author = cmp.Or(r.Author, part.Author)
		}
		tx.work += stagedCallWork * len(r.Calls) // the work limit is checked later, when the transaction's first command adds its own work
	case !tx.mayStage(r.User, bytes):
		err = errStagedFull
	default:
		m.staged = append(slices.Clip(m.staged), stagedPart{
			incarnation: tx.incarnation,
			number:      r.Stage.Number,
			at:          m.steady(m.clock),
			bytes:       max(bytes, minPartBytes),
			request:     AppendRequest(make([]byte, 0, bytes), 0, Request{Calls: r.Calls, Multi: true, User: r.User, Author: r.Author, NoTouch: r.NoTouch}),
			user:        r.User,
		})
		return OK
	}
	m.dropStaged(isOwn)
	if err != nil {
		return Aborted(ErrorReply(err))
	}
	return nil
}

// dropStaged removes the staged parts for which drop is true. It builds a new slice, because snapshots may share the
// old one.
func (m *Machine) dropStaged(drop func(stagedPart) bool) {
	m.staged = slices.DeleteFunc(slices.Clone(m.staged), drop)
}

func (m *Machine) expireStaged() {
	if oldest := m.steady(m.clock) - stagedLifetime; len(m.staged) > 0 && m.staged[0].at < oldest {
		m.dropStaged(func(p stagedPart) bool { return p.at < oldest })
	}
}

// stagingPart is the element of the table parts that snapshots and restores the staged transactions. It writes one AUX
// field per stagedPart: incarnation | number | at | bytes | request.
var stagingPart = part{
	aux: "holdfast-staged",
	freeze: func(s *state) frozenPart {
		all := s.staged
		return func(write func(suffix, value string)) {
			for _, p := range all {
				var e wire.Encoder
				e.Uint(p.incarnation)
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
		p := stagedPart{incarnation: d.Uint(), number: d.Uint(), at: Millis(d.Uint()), bytes: d.Uint(), request: slices.Clone(d.Bytes())}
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
