package fsm

import (
	"strings"

	"holdfast/fsm/session"
)

// checkAnonymousV7 validates the policy ANONYMOUS before VersionUnread, with the error text of version 7.
func checkAnonymousV7(value string) error {
	switch {
	case strings.EqualFold(value, "evict"), strings.EqualFold(value, "keep"):
		return nil
	case len(value) > session.MaxValueBytes:
		return nil // newPolicy refuses the value, as in every version
	}
	return NewError("ERR", "ANONYMOUS: the value is neither evict nor keep")
}

// recoverUnreadV7 sets Unread in the record of a session that ANONYMOUS evict of version 7 has never seen used again. A
// store that a crawler keeps full thus still has room for logins when its policy becomes ANONYMOUS unread.
//
// Version 7 set Used to the time of a session's creation, and moved it ahead at every later read or write. Later versions
// leave Used at the creation only in records that are Unread anyway. deadline is the one that the application asked for.
func (m *Machine) recoverUnreadV7(r *session.Record, rule *session.Rule, deadline int64) {
	isUnused := r.Used == int64(m.steady(Millis(r.Began)))
	// Reindexing and SESSION RESTORE derive Used from slot.used, which is in seconds.
	isReindexed := r.Adopted || r.Used%1000 == 0
	// Frameworks give a TTL in seconds, whereas an import gives what is left of one.
	mayBeImported := deadline == 0 || (deadline-r.Began)%1000 != 0
	if rule.EvictsUnread && rule.Probation == 0 && isUnused && !isReindexed && !mayBeImported {
		r.Unread = true
	}
}
