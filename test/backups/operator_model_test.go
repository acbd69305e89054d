package backups

import (
	"fmt"
	"maps"
	"slices"
)

// fact is what the operator's test knows about one user's session.
type fact struct {
	hasEnded  bool // by a revoke or a logout
	isRevoked bool
	isCertain bool // the cluster must agree; otherwise it may have the session or lack it
	isSafe    bool // the archive has it
}

// facts holds the fact of each user.
type facts map[string]fact

func sessionOf(user string) string { return "sess:" + user }

func (all facts) update(change func(user string, f *fact)) {
	for user, f := range all {
		change(user, &f)
		all[user] = f
	}
}

func (all facts) archive() {
	all.update(func(_ string, f *fact) { f.isSafe = f.isCertain })
}

// loseUnarchived makes uncertain what only the lost disks had.
func (all facts) loseUnarchived() {
	all.update(func(_ string, f *fact) { f.isCertain = f.isSafe })
}

// goBackTo gives up what has happened since an earlier state, except for the revokes in the archive.
func (all facts) goBackTo(earlier facts) {
	all.update(func(user string, f *fact) {
		isUnchanged := earlier[user].isCertain && earlier[user].hasEnded == f.hasEnded && f.isCertain
		f.isCertain = isUnchanged || f.isRevoked && f.isSafe
		f.isSafe = f.isSafe && f.isCertain
	})
}

func (all facts) users() []string { return slices.Sorted(maps.Keys(all)) }

// contradictions compares the facts with the values of the sessions of all.users().
func (all facts) contradictions(values []any) (found []string) {
	for i, user := range all.users() {
		if f := all[user]; f.isCertain && f.hasEnded != (values[i] == nil) {
			found = append(found, fmt.Sprintf("the session of %s is %v, but %+v", user, values[i], f))
		}
	}
	return found
}
