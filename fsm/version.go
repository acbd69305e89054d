package fsm

import (
	"errors"
	"fmt"
	"slices"

	"holdfast/fsm/internal/endings"
)

// Version is a cluster version: a set of commands, limits and formats. Every entry names the version that it was
// written under, and is always applied by that version's rules. version_rules.go lists the differences, and
// docs/internals/formats.md#cluster-versions explains them.
type Version uint64

const (
	Version1 Version = iota + 1 // the first release
	Version2                    // streams, functions, blocking commands, policies, maxmemory, work limits
	// Version3 records the cluster version in the state, and adds the identities of data directories, clock
	// corrections, sessions and staged transactions.
	Version3
	Version4 // fencing tokens and diagnostics for sessions; local touches; more databases; migration back to Redis
	Version5 // request outcomes (Fate) beside replies; CLIENT NO-TOUCH recorded in the log; SESSION RESTORE
	// Version6 adds ids for administrative requests, makes Machine.Authors exact, seeds math.random, and sends no
	// events for unchanged bits.
	Version6
	Version7 // large fleets of agents; large revokes in steps; the policy ANONYMOUS; ACL rules for databases
	Version8 // ANONYMOUS unread; the protection of young sessions from eviction; the history of endings
	Version9 // a record of removed passwords; revokes that follow descent

	// LatestVersion is the highest cluster version that this release can run. A version never changes once it is
	// released: see docs/internals/formats.md#adding-a-version.
	LatestVersion = Version9
)

// ErrUnsupported is wrapped by errors about an entry or a snapshot that a later release has written. A node must stop
// on this error, because skipping what it does not know would make it silently diverge from the other nodes.
var ErrUnsupported = errors.New("this release does not know it: start a newer one on the same data directory")

// Version returns the highest cluster version that an applied entry or a restored snapshot has named, or 0 if none has.
// Below version 3, snapshots and entries without requests name no version.
func (m *Machine) Version() Version { return Version(m.progress.version.Load()) }

// Stamp writes the cluster version v into an encoded entry, and returns the entry. Below version 3 it changes nothing,
// because version 2 is identified by a marker section instead: see Marks.
func Stamp(entry []byte, v Version) []byte {
	if v >= VersionRecorded {
		entry[0] = byte(v)
	}
	return entry
}

// StampOf returns the version that Stamp has written into an entry, or 0 for an entry of version 1 or 2.
func StampOf(entry []byte) Version {
	if len(entry) == 0 || entry[0] == unstamped {
		return 0
	}
	return Version(entry[0])
}

// Marks returns the marker sections with which an entry of requests must begin under version v. Only version 2 has one,
// which distinguishes its entries from those of version 1.
func Marks(v Version) []Section {
	if v == VersionEntryMarks {
		return []Section{KeysAreNoFields}
	}
	return nil
}

// The marker sections, which have no incarnation and no requests. Any of them identifies an entry as one of version 2
// rather than version 1. Releases write only KeysAreNoFields; the other two mean the same.
var (
	LimitsWork      = Section{LowWater: 1}
	ExpiresAtZero   = Section{LowWater: 2}
	KeysAreNoFields = Section{LowWater: 3}
)

func knownStamp(b byte) bool {
	return b == unstamped || VersionRecorded <= Version(b) && Version(b) <= LatestVersion
}

// versionOfRequests returns the version by whose rules the current entry's requests run. That is the version in the
// state from version 3 on. Before, it is version 2 if the entry has a marker section, and otherwise version 1.
func (m *Machine) versionOfRequests(hasMarker bool) Version {
	switch {
	case m.since(VersionRecorded):
		return m.version
	case hasMarker:
		return VersionEntryMarks
	}
	return Version1
}

// setVersion sets the cluster version by whose rules the requests of an entry run.
func (tx *Tx) setVersion(v Version) {
	tx.version = v
	tx.limited = v >= workLimits
}

// since reports whether the current command runs under version v or later. v is normally a rule from version_rules.go.
// Outside an entry's requests, as in reads, the state's version counts, but at least version 2.
func (tx *Tx) since(v Version) bool {
	if tx.version != 0 {
		return tx.version >= v
	}
	return max(tx.m.version, Version2) >= v
}

// since reports whether the state's version is at least v. Unlike Tx.since it works outside commands, but only for
// version 3 or later, which the state records.
func (m *Machine) since(v Version) bool { return m.version >= v }

// raiseVersion raises the state's version to an entry's stamp v, if that is higher. Apply calls it before anything else
// in the entry takes effect.
func (m *Machine) raiseVersion(v Version) {
	if v >= classifiedSessions && !m.since(classifiedSessions) && !m.sessionRules().Empty() {
		m.startPass(false) // reindex the sessions, so that each record gets its rule's session.Group and says whether its key is a session
	}
	beginsTracking := v >= VersionUnread && !m.since(VersionUnread) && m.sessionRules().EvictsAnonymous()
	beginsDescent := v >= VersionDescent && !m.since(VersionDescent)
	if v >= VersionExactHistory && !m.since(VersionExactHistory) {
		endings.MigrateV8(&m.sessions.endings, &m.sessions.deletions)
	}
	if v > m.version {
		m.version = v
		m.resize(m.wantedDatabases())
	}
	if beginsDescent {
		m.migratePolicies()
	}
	switch {
	case beginsDescent && !m.sessionRules().Empty():
		m.sessions.rules.set(nil, m.compileRules(m.policies()))
		m.reindexAfterRise()
	case beginsTracking:
		m.sessions.rules.set(nil, m.compileRules(m.policies()))
		m.startPass(false) // find the unread sessions, and the databases that have users
	}
}

// sinceVersion returns the given rows with their Command.Version, and that of their subcommands, raised to at least v.
func sinceVersion(v Version, rows ...[]Command) []Command {
	all := slices.Concat(rows...)
	for i := range all {
		all[i].Version = max(v, all[i].Version)
		all[i].Subcommands = sinceVersion(v, all[i].Subcommands)
	}
	return all
}

// needs returns the first cluster version that supports a command line, including its options.
func (c *Command) needs(args [][]byte) Version {
	if c.OptionsVersion != nil {
		return max(c.Version, c.OptionsVersion(args))
	}
	return c.Version
}

// CheckRequest returns an error if a request must not enter the log of a cluster at version v.
func CheckRequest(r Request, v Version) error {
	if r.Stage.Number != 0 && v < stagedTransactions {
		return NewError("ERR", fmt.Sprintf("a transaction of this size needs cluster version %d, and the cluster runs version %d", stagedTransactions, v))
	}
	if r.Behind != 0 && v < VersionChains {
		return NewError("ERR", fmt.Sprintf("overlapping commands need cluster version %d, and the cluster runs version %d", VersionChains, v))
	}
	if r.NoTouch && v < VersionNoTouch {
		return NewError("ERR", fmt.Sprintf("NO-TOUCH in the log needs cluster version %d, and the cluster runs version %d", VersionNoTouch, v))
	}
	if r.Author != "" && v < VersionSessionHistory {
		return NewError("ERR", fmt.Sprintf("an author in the log needs cluster version %d, and the cluster runs version %d", VersionSessionHistory, v))
	}
	if r.Client != "" && v < VersionClients {
		return NewError("ERR", fmt.Sprintf("a client's address in the log needs cluster version %d, and the cluster runs version %d", VersionClients, v))
	}
	if r.Counting.Offered && v < VersionReceivers {
		return NewError("ERR", fmt.Sprintf("counts of subscribers in the log need cluster version %d, and the cluster runs version %d", VersionReceivers, v))
	}
	for _, call := range r.Calls {
		err := checkCall(call, v)
		if err != nil && r.Multi {
			return errAborted(err.Error())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkCall is CheckRequest for one command, and for the command that it wraps.
func checkCall(call Call, v Version) error {
	args := call.Args
	cmd, err := Lookup(args)
	if err == nil && cmd.wraps() && len(args) > 2 && cmd.Version <= v {
		args = args[2:]
		cmd, err = Lookup(args)
	}
	switch {
	case err != nil:
		return err
	case v < LatestVersion && cmd.needs(args) > v:
		return errNeedsVersion(cmd.FullName(), cmd.needs(args), v)
	case v < VersionDatabases && call.DB >= Databases: // earlier releases cannot decode a higher database number
		return ErrDBIndex
	}
	return nil
}

func errNeedsVersion(command string, needed, present Version) error {
	return NewError("ERR", fmt.Sprintf("'%s' in this form needs cluster version %d, and the cluster runs version %d: see INFO raft",
		command, needed, present))
}

// wraps reports whether a command runs another command, whose line follows the wrapper's first argument.
func (c *Command) wraps() bool { return c.Name == "AWAIT" || c.Name == "FENCED" }

// lookupCommand is like Lookup, but treats commands of later cluster versions as unknown. It is for commands that a
// script or a wrapper runs.
func (tx *Tx) lookupCommand(args [][]byte) (*Command, error) {
	cmd, err := tx.m.lookupCommand(args)
	switch {
	case err != nil || tx.since(cmd.Version):
		return cmd, err
	case cmd.Container != "":
		return nil, ErrUnknownSubcommand(cmd.Container, args[1])
	}
	return nil, ErrUnknownCommand(args)
}
