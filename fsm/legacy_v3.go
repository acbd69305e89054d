package fsm

import (
	"errors"
	"slices"

	"holdfast/fsm/internal/acl"
	"holdfast/fsm/session"
)

// aclVersion returns the cluster version that the arguments of the internal ACL command need: see
// Command.OptionsVersion. A user name or a rule needs version 4 if a release of an earlier version would misread it, in
// the log entry or in its own snapshot.
func aclVersion(args [][]byte) Version {
	misread := false
	switch {
	case len(args) < 3:
	case is(args[1], "SETUSER"):
		blank := NewUser(string(args[2]))
		misread = misreadsLine(blank.String()) ||
			slices.ContainsFunc(args[3:], func(rule []byte) bool { return misreadsRule(blank, string(rule)) })
	case is(args[1], "LOAD"):
		misread = slices.ContainsFunc(args[2:], func(line []byte) bool { return misreadsLine(string(line)) })
	}
	if misread {
		return exactACL
	}
	return 0
}

// misreadsRule reports whether a release of cluster version 3 would apply a valid ACL rule to the user incorrectly, or
// would misread the resulting user in a snapshot.
func misreadsRule(user *User, rule string) bool {
	meant, _, err := user.With([]string{rule}, nil)
	if err != nil {
		return false
	}
	got, _, err := user.with([]string{rule}, acl.Dialect{Version3: true})
	return err != nil || got.String() != meant.String() || misreadsLine(meant.String())
}

// misreadsLine reports whether a release of cluster version 3 would reject or misread a valid line of ACL LIST.
func misreadsLine(line string) bool {
	meant, err := ParseUser(line)
	if err != nil {
		return false
	}
	got, err := parseUser(line, acl.Dialect{Version3: true})
	return err != nil || got.String() != meant.String()
}

// checkPolicyV3 is Tx.checkPolicy before the cluster version checkedPolicies. It refuses the options that version 4
// introduced.
func checkPolicyV3(kind, value string) error {
	_, local := cutLocal(value)
	_, observes := session.CutObserve(value)
	switch {
	case kind == fencePolicy && (observes || errors.Is(session.CheckValue(kind, value), session.ErrFenceMode)):
		return NewError("ERR", "FENCE: only ,all or ,delete may follow the duration, as in 10m,all")
	case kind == touchPolicy && local:
		return errPercent
	}
	return nil
}
