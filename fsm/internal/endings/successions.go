package endings

import (
	"slices"

	"holdfast/fsm/session"
)

// Succession says that a session has continued under a new key while its old key still existed. A mark has shown that.
type Succession struct {
	User     uint64 // as in Entry
	Began    int64  // the login, which both keys share
	From, To session.Handle
	DB       uint8
}

type succession struct {
	Succession
	due int64 // when it is forgotten, on the clock that is never set back
}

// successionWindow is for how many milliseconds after a Succession the end of its old key counts as a change of id. It covers
// a request that waits through a failover.
const successionWindow = 30_000

// SawSuccession remembers a Succession for a while. If there are too many, it forgets the oldest.
func (d *Deletions) SawSuccession(s Succession, now int64, undo session.Undo) {
	earlier := d.successions
	undo(func() { d.successions = earlier })
	kept := earlier[max(0, len(earlier)+1-maxDeletions):]
	d.successions = append(kept, succession{s, now + successionWindow})
}

// SuccessorOf returns the key under which the session of a record has just continued, or false if none is known.
func (d *Deletions) SuccessorOf(db uint8, r *session.Record) (session.Handle, bool) {
	i := slices.IndexFunc(d.successions, func(s succession) bool {
		return s.From == r.Handle && s.User == r.User[0] && s.Began == r.Began && s.DB == db
	})
	if i < 0 {
		return 0, false
	}
	return d.successions[i].To, true
}

func (d *Deletions) forgetSuccessions(now int64) {
	for len(d.successions) > 0 && d.successions[0].due <= now {
		d.successions = d.successions[1:]
	}
	if len(d.successions) == 0 {
		d.successions = nil
	}
}
