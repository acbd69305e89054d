package setup

import (
	"slices"
	"strings"

	"holdfast/resp"
)

// An application may run what ordinary libraries send, unless that administers the cluster or shows more than its SCAN does.
const (
	// basicCommands are the rules that every release has written. Many client libraries send INFO when they connect, and
	// ROLE in Sentinel mode.
	basicCommands = "+@all -@dangerous +info +role"

	// libraryCommands grants the rest of @dangerous that fits. Key patterns restrict SORT and RESTORE, INFO has the
	// answer of LASTSAVE too, and CLIENT NO-EVICT concerns only its own connection.
	libraryCommands = "+sort +sort_ro +restore +lastsave +client|no-evict " + resp.OwnClientsRule + " " + resp.ParametersRule

	// allKeysCommands is libraryCommands for a user who sees all keys. A confined one gets its KEYS from fsm.ConfiningRule,
	// so that no cluster version grants it unfiltered.
	allKeysCommands = "+keys " + libraryCommands
)

// updateApplications gives the applications in users.acl the rights of this release.
func (v *vault) updateApplications() {
	for _, name := range v.plan.applications() {
		v.editUser(name, func(line string) string { return grantLibraryCommands(name, line) })
	}
}

// grantLibraryCommands adds to an application's line in users.acl what release 0.6.0 did not write. The grants directly follow
// basicCommands, so that the operator's own denials, which come later, still win. A line stays as it is if it lacks
// basicCommands, because the operator has then written it, or if it has had the grants.
func grantLibraryCommands(name, line string) string {
	before, after, isGenerated := strings.Cut(line+" ", " -@dangerous +info +role ")
	words := strings.Fields(line)
	if !isGenerated || slices.Contains(words, resp.OwnClientsRule) || slices.Contains(words, resp.ParametersRule) {
		return line
	}
	grants := libraryCommands
	if name == applicationUser && !slices.Contains(words, "-scan") {
		grants = allKeysCommands
	}
	return strings.TrimSpace(before + " -@dangerous +info +role " + grants + " " + after)
}
