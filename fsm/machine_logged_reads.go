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

// mayLog reports whether a request may enter the log. It is false for a read that may take long, because all nodes would
// have to run it, and for a read that the log of version v cannot hold.
func (r *Request) mayLog(v Version) bool {
	if !r.Read {
		return true
	}
	call := r.Calls[0]
	cmd, err := Lookup(call.Args)
	if err != nil || !cmd.IsBrief(call.Args) {
		return false
	}
	return cmd.Version <= v && (!call.NoTouch || v >= VersionNoTouch)
}

// maxBriefArguments is the most arguments with which a read counts as brief.
const maxBriefArguments = 1024

// IsBrief reports whether a read takes little time whatever the keys hold, so that other clients' commands may wait for it.
// The flag Fast does not suffice, because MGET has it for any number of keys.
func (c *Command) IsBrief(args [][]byte) bool { return c.Flags&Fast != 0 && !c.outgrowsFast(args) }

// outgrowsFast reports whether a read can take long even if it has the flag Fast. DIGEST hashes a string of any length.
func (c *Command) outgrowsFast(args [][]byte) bool {
	return len(args) > maxBriefArguments || c.Name == "DIGEST"
}

// largeReadArguments is the number of arguments from which a read takes several milliseconds, and may need several entries
// to record its sessions.
const largeReadArguments = 10_000

// IsLargeRead reports whether the calls of a read have very many arguments together.
func IsLargeRead(calls []Call) bool {
	arguments := 0
	for _, call := range calls {
		arguments += len(call.Args)
	}
	return arguments >= largeReadArguments
}

// MayChainRead is MayChain for a command line that only reads. A chain takes such a line into the log.
func (c *Command) MayChainRead(args [][]byte) bool { return c.MayChain() && !c.outgrowsFast(args) }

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
