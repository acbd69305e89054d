package preset

import (
	"slices"
	"strings"
)

// users holds the user ids that a policy finds, or would find, in an application's sessions. They are compared with the
// values of other session entries that might name the user (see Reading).
type users struct {
	ids      map[int]string // the user id, by the session's index; guest ids are included
	readings []*Reading     // all readings of the same sessions
}

func isGuest(id string) bool { return slices.Contains(GuestIDs(), id) }

// missedBy returns the indexes of the sessions in which u has no user although the entry r suggests that somebody is
// logged in.
func (u users) missedBy(r *Reading) (missed []int) {
	if r.meaning == possibleUser || r.meaning == otherID {
		return nil
	}
	// companies holds the ids that several people share, such as a company's, and that occur in a session with a user.
	// Such an id may stay in a session after a logout, so it does not show that somebody is logged in.
	companies := map[string]bool{}
	for at, value := range r.values {
		if r.meaning == sharedUser && u.ids[at] != "" {
			companies[value] = true
		}
	}
	for at, value := range r.values {
		isOtherLogin := r.meaning == guardUser || r.meaning == roleUser
		hasNoUser := u.ids[at] == "" && !u.isFlaggedOut(at) && !companies[value]
		if !isGuest(value) && (hasNoUser || isOtherLogin && (u.ids[at] == "" || isGuest(u.ids[at]))) {
			missed = append(missed, at)
		}
	}
	return missed
}

func (u users) isFlaggedOut(at int) bool {
	for _, r := range slices.Backward(u.readings) { // u.readings is sorted by Reading.meaning, so login flags such as loggedIn come last
		if r.meaning != loginFlag {
			break
		}
		if r.values[at] == "off" {
			return true
		}
	}
	return false
}

// coOccurWith reports whether any session has both a user in u and a value at the entry r.
func (u users) coOccurWith(r *Reading) bool {
	return r.holdsFor(func(at int, _ string) bool { return u.ids[at] != "" })
}

// differFrom reports whether any session has a user in u, and a different id, other than a guest's, at the entry r.
func (u users) differFrom(r *Reading) bool {
	return r.holdsFor(func(at int, value string) bool { return u.ids[at] != "" && u.ids[at] != value && !isGuest(value) })
}

// holdsFor reports whether condition is true for any value of the reading. at is the index of the value's session.
func (r *Reading) holdsFor(condition func(at int, value string) bool) bool {
	for at, value := range r.values {
		if condition(at, value) {
			return true
		}
	}
	return false
}

// object returns the path of the object within the session that holds the entry r, or "" for a top-level entry.
func (r *Reading) object() string { return r.entry[:max(0, strings.LastIndex(r.entry, "."))] }

func (r *Reading) endsWith(ends ...string) bool {
	return slices.ContainsFunc(ends, func(end string) bool { return strings.HasSuffix(strings.ToLower(r.Path), end) })
}

// isName reports whether the session entry r holds a name or an email address.
func (r *Reading) isName() bool {
	return r.meaning == userName || r.meaning >= sharedUser && r.endsWith("name", "mail")
}

// isPlain reports whether the name of the session entry r clearly says that the entry holds the user. The name "uid"
// does not, because it may identify an anonymous visitor.
func (r *Reading) isPlain() bool { return r.meaning <= userName && r.entry != "uid" }

// areShared reports whether sessions with the same id have different names, as when the id is a company's and the names
// are its people's. Both maps are keyed by the session's index. A person may also change their name, so the names must
// differ for at least a tenth of the ids that have several sessions.
func areShared(ids, names map[int]string) bool {
	seen, several, mixed := map[string]string{}, map[string]bool{}, map[string]bool{}
	for at, name := range names {
		id := ids[at]
		if id == "" || isGuest(id) {
			continue
		}
		if seen[id] != "" {
			several[id] = true
		}
		if seen[id] != "" && !strings.EqualFold(seen[id], name) {
			mixed[id] = true
		}
		seen[id] = name
	}
	return len(mixed) > 0 && 10*len(mixed) >= len(several)
}

// rivals takes the session entries that might name the user, most likely first, and returns those that compete with
// readings[0]: they are plausible too, and would yield different users. A user name beside a user id does not compete,
// nor does a second id in the same object, as long as both entries distinguish the same people.
func rivals(readings []*Reading) (all []*Reading) {
	best := readings[0]
	u := users{best.values, readings}
	for _, r := range readings[1:] {
		isProperty := r.isName() && best.meaning <= userName || r.object() != "" && r.object() == best.object()
		var contradicts bool
		switch {
		case r.entry == "id" && best.meaning == userName:
			// The most likely entry for the user is a name, but sessions also have an entry "id", so the name may be
			// only a display name.
			contradicts = true
		case r.meaning > possibleUser, r.meaning == possibleUser && best.isPlain():
			continue
		case r.meaning == guardUser:
			contradicts = true
		case best.meaning <= guardUser: // the framework's own entry for the user is trusted even if an application's entry differs
		case isProperty:
			contradicts = areShared(best.values, r.values) || (r.meaning <= userName || r.entry == "email") && areShared(r.values, best.values)
		default:
			contradicts = u.differFrom(r)
		}
		if contradicts || len(u.missedBy(r)) > 0 {
			all = append(all, r)
		}
	}
	return all
}
