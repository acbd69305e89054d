package fsm

// sessionEvictions is what a node remembers about evicted sessions, for Machine.Memory. It is not replicated state. Its
// times are those of the log's clock, and 0 means never.
type sessionEvictions struct {
	anonymous   uint64 // sessions that the policy ANONYMOUS has evicted
	anonymousAt Millis // when the last of them was evicted
	readAt      Millis // when the last of them was evicted that was not known to be unread
	otherAt     Millis // when the maxmemory-policy last evicted a session that may have had a user
	youngAt     Millis // see Memory.YoungEvictedAt

	// youngLead is by how many the young sessions outnumber the older ones among the latest evictions, from 0 to
	// crowdedLead. A maxmemory-policy chooses from a sample, so a single young victim does not show a lack of older ones.
	youngLead int
}

const crowdedLead = 32

// noteAnonymous records an eviction by the policy ANONYMOUS, which takes a young session only if it has no older one.
func (e *sessionEvictions) noteAnonymous(at Millis, young, unread bool) {
	e.anonymous++
	e.anonymousAt = at
	if !unread {
		e.readAt = at
	}
	if young {
		e.youngLead = crowdedLead
	}
	e.noteAge(at, young)
}

// noteAge records whether an evicted session was young.
func (e *sessionEvictions) noteAge(at Millis, young bool) {
	if young {
		e.youngLead = min(e.youngLead+1, crowdedLead)
	} else {
		e.youngLead = max(e.youngLead-1, 0)
	}
	switch e.youngLead {
	case crowdedLead:
		e.youngAt = at
	case 0:
		e.youngAt = 0
	}
}
