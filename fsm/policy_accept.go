package fsm

import (
	"fmt"
	"strings"
)

// AcceptPolicy is the kind of policy that lists, separated by commas, the issues of session detection that the operator
// has accepted for a prefix. The state machine only stores it: it does not know the names, and no key is affected.
const AcceptPolicy = "accept"

const maxAcceptBytes = 1024

var errAccept = NewError("ERR", fmt.Sprintf("ACCEPT: the value must be a comma-separated list of issues, "+
	"in 1 to %d bytes of printable ASCII: POLICY DEL prefix ACCEPT deletes the policy", maxAcceptBytes))

// parseAccept validates the value of AcceptPolicy, which has no number.
func parseAccept(value string) (int64, error) {
	unprintable := func(c rune) bool { return c < ' ' || c > '~' }
	if value == "" || len(value) > maxAcceptBytes || strings.ContainsFunc(value, unprintable) {
		return 0, errAccept
	}
	return 0, nil
}
