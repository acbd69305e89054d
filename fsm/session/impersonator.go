package session

import (
	"bytes"
	"slices"

	"holdfast/fsm/session/scan"
)

// The words of NamesImpersonator, in lower case and without punctuation. Changing them needs a new cluster version.
var (
	impersonatorWords = []string{"impersonator", "impersonatedby", "impersonatedfrom", "hijacker", "hijackhistory", "masquerader",
		"masqueradedby", "originaluser", "originaladmin", "origuser", "realuser", "trueuser", "actualuser", "switchedfrom", "sudoer"}
	idWords = []string{"", "s", "id", "ids", "uid", "uuid", "pk", "user", "userid", "name", "username", "email", "login"}
)

// NamesImpersonator reports whether the name of an entry says that it holds the person behind an impersonation, as
// impersonated_by and originalUser.id do. It is the only evidence if an application begins an impersonation with an empty
// session, which has no mark.
func NamesImpersonator(l scan.Leaf) bool {
	if string(l.Text) == "0" || string(l.Text) == "-1" { // the usual ways to say nobody
		return false
	}
	var buffer [128]byte
	name := buffer[:0]
	for _, step := range l.Steps {
		for _, c := range step {
			if lower := c | 0x20; 'a' <= lower && lower <= 'z' {
				name = append(name, lower)
			}
		}
	}
	return slices.ContainsFunc(impersonatorWords, func(word string) bool {
		_, rest, found := bytes.Cut(name, []byte(word))
		return found && slices.Contains(idWords, string(rest))
	})
}
