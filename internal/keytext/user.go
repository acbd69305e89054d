package keytext

import "regexp"

var rowNumber = regexp.MustCompile(`^\d{1,12}$`)

// UnmatchedUser returns what may be shown of a user id that has matched no session, and so may be a key or a session id in
// the wrong place. That is all of a number, and otherwise its Words.
func UnmatchedUser(id string) string {
	if rowNumber.MatchString(id) {
		return id
	}
	return Words(id)
}
