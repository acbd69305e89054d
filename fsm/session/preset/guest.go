package preset

import "fmt"

// GuestIDs returns the user ids that applications commonly store while nobody is logged in. Each of them can also be a
// real user.
func GuestIDs() []string {
	return []string{"0", "-1", "guest", "Guest", "anonymous", "Anonymous", "anonymousUser", "00000000-0000-0000-0000-000000000000"}
}

// AreGuests reports whether one of GuestIDs owns so many sessions that it can hardly be a person. The arguments are
// that id's number of sessions, and the number of sessions with any user.
func AreGuests(own, all int) bool { return own > 2 && own > all/2 }

func (f *Finding) findGuest() {
	sessions := map[string]int{}
	for _, id := range f.ids {
		sessions[id]++
	}
	for _, id := range GuestIDs() {
		if sessions[id] > f.Guests {
			f.Guest, f.Guests = id, sessions[id]
		}
	}
}

func (f Finding) doubtAboutGuest() string {
	if f.Guests == 0 || AreGuests(f.Guests, f.Users) && f.Guests < f.Users {
		return ""
	}
	return fmt.Sprintf("the user %s may stand for guests. If it is a real user, write GUEST off", f.Guest)
}
