package fsm

import "slices"

// SplitReads decides how the first requests of a pipeline run at a cluster version: it returns reads that need no entry, or else
// requests for the log. Reads between writes enter the log with them, because each has to see the writes before it and none
// behind it, and only the log keeps that state's replies through a failover.
func SplitReads(group []Request, v Version) (reads []Call, logged []Request) {
	loggable := 0
	for loggable < len(group) && group[loggable].mayLog(v) {
		loggable++
	}
	if leading := leadingReads(group); leading >= loggable {
		for _, r := range group[:leading] {
			reads = append(reads, r.AsRead())
		}
		return reads, nil
	}
	logged = group[:loggable]
	if v >= VersionNoTouch && slices.ContainsFunc(logged, func(r Request) bool { return HasNoTouch(r.Calls) }) {
		logged = slices.Clone(logged)
		for i := range logged {
			logged[i].NoTouch = HasNoTouch(logged[i].Calls)
		}
	}
	return nil, logged
}

// mayLog is false for a read that all nodes would spend long on, or that the log of a version cannot hold.
func (r *Request) mayLog(v Version) bool {
	if !r.Read {
		return true
	}
	call := r.Calls[0]
	cmd, err := Lookup(call.Args)
	if err != nil || cmd.Flags&Fast == 0 {
		return false
	}
	return cmd.Version <= v && (!call.NoTouch || v >= VersionNoTouch)
}

// onlyReads is Request.Read for a request from the log, which does not hold that.
func (r *Request) onlyReads() bool {
	if r.Multi {
		return false
	}
	cmd, err := Lookup(r.Calls[0].Args)
	return err == nil && cmd.Flags&ReadOnly != 0
}

// waitsForRoom reports whether a read should run in a later entry, because this one may have to leave its reply out.
func (tx *Tx) waitsForRoom(r *Request) bool {
	return tx.replied >= tx.m.maxReplies()/2 && tx.since(roomForReads) && r.onlyReads()
}

// countLookups adds the keys that a read in the log has looked up to the counters of INFO.
func (tx *Tx) countLookups(r *Request) {
	if tx.hits+tx.misses > 0 && r.onlyReads() {
		tx.m.hits.Add(tx.hits)
		tx.m.misses.Add(tx.misses)
	}
}
