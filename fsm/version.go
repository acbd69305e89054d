package fsm

import (
	"errors"
	"fmt"
	"slices"
)

// Version is a cluster version: a set of commands, limits and formats. Every entry names the version that it was
// written under, and is always applied by that version's rules. version_rules.go lists the differences, and
// docs/internals/formats.md#cluster-versions explains them.
type Version uint64

const (
	Version1 Version = iota + 1 // the first release
	Version2                    // streams, functions, blocking commands, policies, maxmemory, limits of work
	Version3                    // the version is recorded in the state; directory identities; clock corrections; sessions; Stage
	Version4                    // marks and evidence for sessions; local touches; more databases; the way back of a migration
	Version5                    // fates beside replies; NO-TOUCH in the log; sessions return with their records
	Version6                    // ids for administrative requests; exact authors; a seeded math.random; no events for unchanged bits

	// LatestVersion is the highest version that this program can run.
	LatestVersion = Version6
)

// ErrUnsupported is wrapped by errors about an entry or a snapshot that a later release has written. A node must stop at
// it: skipping what it does not know would make it silently different from the others.
var ErrUnsupported = errors.New("this release does not know it: start a newer one on the same data directory")

// Version returns the highest version that an applied entry or a restored snapshot has named. It is 0 if none has:
// below version 3, snapshots and entries without requests name none.
func (m *Machine) Version() Version { return Version(m.progress.version.Load()) }

// Stamp marks an encoded entry as written under a version, and returns it. Below version 3 it changes nothing: see
// Marks.
func Stamp(entry []byte, v Version) []byte {
	if v >= VersionRecorded {
		entry[0] = byte(v)
	}
	return entry
}

// StampOf returns the version that Stamp has written into an entry, or 0.
func StampOf(entry []byte) Version {
	if len(entry) == 0 || entry[0] == unstamped {
		return 0
	}
	return Version(entry[0])
}

// Marks returns the sections that an entry of requests begins with under a version. Only version 2 has one.
func Marks(v Version) []Section {
	if v == VersionEntryMarks {
		return []Section{KeysAreNoFields}
	}
	return nil
}

// A mark is a section without an incarnation and without requests. It distinguishes an entry of version 2 from one of
// version 1. Releases write only KeysAreNoFields; the other two mean the same.
var (
	LimitsWork      = Section{LowWater: 1}
	ExpiresAtZero   = Section{LowWater: 2}
	KeysAreNoFields = Section{LowWater: 3}
)

func knownStamp(b byte) bool {
	return b == unstamped || VersionRecorded <= Version(b) && Version(b) <= LatestVersion
}

// versionOfRequests returns the version of the requests in the present entry, which may have a mark. A recorded version overrides that.
func (m *Machine) versionOfRequests(marked bool) Version {
	switch {
	case m.since(VersionRecorded):
		return m.version
	case marked:
		return VersionEntryMarks
	}
	return Version1
}

// follow sets the version whose rules the requests of an entry follow.
func (tx *Tx) follow(v Version) {
	tx.version = v
	tx.limited = v >= workLimits
}

// since reports whether a rule of version_rules.go holds. Reads and
// blocked clients follow the version of the state, and never version 1.
func (tx *Tx) since(v Version) bool {
	if tx.version != 0 {
		return tx.version >= v
	}
	return max(tx.m.version, Version2) >= v
}

// since is Tx.since for version 3 or later, which the state records, and so also holds outside commands.
func (m *Machine) since(v Version) bool { return m.version >= v }

// rise follows the version of an entry, before anything else of the entry happens.
func (m *Machine) rise(v Version) {
	if v >= classifiedSessions && !m.since(classifiedSessions) && !m.sessionRules().Empty() {
		m.startPass(false) // the pass sorts the records into groups, and sessions from other keys
	}
	if v > m.version {
		m.version = v
		m.resize(m.wantedDatabases())
	}
}

// from raises the column Version of rows and their subcommands.
func from(v Version, rows ...[]Command) []Command {
	all := slices.Concat(rows...)
	for i := range all {
		all[i].Version = max(v, all[i].Version)
		all[i].Subcommands = from(v, all[i].Subcommands)
	}
	return all
}

// needs returns the first version that has a command line.
func (c *Command) needs(args [][]byte) Version {
	if c.OptionsVersion != nil {
		return max(c.Version, c.OptionsVersion(args))
	}
	return c.Version
}

// CheckRequest returns why a request must not enter the log of a cluster at a version, or nil.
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
	case v < VersionDatabases && call.DB >= Databases: // earlier releases cannot decode it
		return ErrDBIndex
	}
	return nil
}

func errNeedsVersion(command string, needed, present Version) error {
	return NewError("ERR", fmt.Sprintf("'%s' in this form needs cluster version %d, and the cluster runs version %d: see INFO raft",
		command, needed, present))
}

// wraps reports whether a command runs another one, which follows its first argument.
func (c *Command) wraps() bool { return c.Name == "AWAIT" || c.Name == "FENCED" }

// lookupCommand is Lookup without the commands of later versions, for a command that another one runs.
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
