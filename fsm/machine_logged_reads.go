package fsm

import "slices"

// SplitReads decides how the first requests of a group run under cluster version v. It returns either reads that need
// no log entry, or requests for the log. Reads that are pipelined among writes enter the log with those writes: each
// read must see the writes before it and none after it, and only the log preserves such a reply through a failover.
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

// mayLog reports whether a request may enter the log. It is false for a read that is not Fast, because all nodes would
// have to run it, and for a read that the log of version v cannot hold.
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

// onlyReads recomputes Request.Read for a request decoded from the log, which does not encode that field.
func (r *Request) onlyReads() bool {
	if r.Multi {
		return false
	}
	cmd, err := Lookup(r.Calls[0].Args)
	return err == nil && cmd.Flags&ReadOnly != 0
}

// waitsForRoom reports whether a read in the log should be deferred, because the current entry's replies are so long
// that the read's reply might be replaced by an error.
func (tx *Tx) waitsForRoom(r *Request) bool {
	return tx.replied >= tx.m.maxReplies()/2 && tx.since(roomForReads) && r.onlyReads()
}

// countLookups adds the keyspace hits and misses of a request in the log to the counters of INFO, if the request is a
// read.
func (tx *Tx) countLookups(r *Request) {
	if tx.hits+tx.misses > 0 && r.onlyReads() {
		tx.m.hits.Add(tx.hits)
		tx.m.misses.Add(tx.misses)
	}
}
