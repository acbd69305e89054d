package fsm

import (
	"cmp"
	"slices"
)

// Removal describes calls of one command by one ACL user that have removed keys. It may be a mistake for an Undo to take
// back.
type Removal struct {
	First, Last uint64 // the indexes of the first and the last entry
	From, To    Millis // the times of those entries
	Command     string // as Command.FullName has it
	By          string // the ACL user; "" if the log does not name it
	Keys        int
}

func (r *Removal) includes(tx *Tx, c *Command) bool {
	return r.First <= tx.m.index && tx.m.index <= r.Last && r.By == tx.author && r.Command == c.FullName()
}

// extend adds a later Removal of the same command and ACL user.
func (r *Removal) extend(next Removal) {
	r.Last, r.To = next.Last, next.To
	r.Keys += next.Keys
}

// burstGap is the longest pause within a burst of removals, such as the DELs of a loop.
const burstGap = Millis(2000)

// removals collects what a replay has removed, apart from flushes.
type removals struct {
	first  Removal   // the first entry's
	bursts []Removal // in the order of their beginnings
	open   map[[2]string]int
}

func (all *removals) add(tx *Tx, c *Command, keys int) {
	if keys <= 0 || c.FullName() == "session|revoke" { // nobody undoes the revoke of one user, who can log in again
		return
	}
	r := Removal{tx.m.index, tx.m.index, tx.now, tx.now, c.FullName(), tx.author, keys}
	if all.open == nil {
		all.first, all.open = r, map[[2]string]int{}
	} else if all.first.includes(tx, c) {
		all.first.extend(r)
	}
	kind := [2]string{r.Command, r.By}
	if i, ok := all.open[kind]; ok && r.From-all.bursts[i].To <= burstGap {
		all.bursts[i].extend(r)
		return
	}
	all.open[kind] = len(all.bursts)
	all.bursts = append(all.bursts, r)
}

// Removals returns the commands that have removed keys during the replay, apart from flushes, SESSION REVOKE and the Undo's
// own mistake. first describes the first entry that has removed any. bursts groups all of them, and begins with the burst
// of first, after which the largest follow.
func (u *Undo) Removals() (first Removal, bursts []Removal) {
	bursts = slices.Clone(u.removals.bursts)
	if len(bursts) > 0 {
		slices.SortStableFunc(bursts[1:], func(a, b Removal) int { return cmp.Compare(b.Keys, a.Keys) })
	}
	return u.removals.first, bursts
}
