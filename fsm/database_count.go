package fsm

import (
	"fmt"
	"slices"
	"strconv"
)

// Databases is the default and minimum number of databases (Redis: SELECT). DatabasesSetting can raise the number up to
// MaxDatabases.
const (
	Databases        = 16
	MaxDatabases     = 256
	DatabasesSetting = "databases" // name of the setting with the number of databases; from cluster version 4 on
)

// Databases returns the current number of databases.
func (m *Machine) Databases() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.dbs)
}

// has reports whether a database exists. A call can name a missing database if it was made before DatabasesSetting was
// lowered, or if this node has not yet applied an increase of that setting.
func (m *Machine) has(db uint8) bool { return int(db) < len(m.dbs) }

var noDatabase = newDatabase(nil) // stands in for a database that does not exist; never modified

// lookInto returns a database for reading only. For a database that does not exist, it returns an empty one.
func (m *Machine) lookInto(db int) *database {
	if db >= len(m.dbs) {
		return noDatabase
	}
	return m.dbs[db]
}

// wantedDatabases returns the number of databases that the cluster version and DatabasesSetting call for.
func (m *Machine) wantedDatabases() int {
	if !m.since(VersionDatabases) {
		return Databases
	}
	return min(max(m.settings.number(DatabasesSetting, Databases), Databases), MaxDatabases)
}

// resize adds empty databases or drops the last ones, until there are n.
func (m *Machine) resize(n int) {
	old := m.dbs
	if n == len(old) {
		return
	}
	m.rollback.add(func() { m.dbs = old })
	m.allChanged = m.allChanged || n < len(old) // makes clients blocked in XREAD on a dropped database get an error
	m.dbs = slices.Clone(old[:min(n, len(old))])
	for len(m.dbs) < n {
		m.dbs = append(m.dbs, newDatabase(&m.rollback))
	}
}

// configVersion is the Command.OptionsVersion of CONFIG: it returns the first cluster version that supports the command
// line.
func configVersion(args [][]byte) Version {
	if len(args) > 1 && is(args[1], "REPLACE") {
		return VersionConfigReplace
	}
	for i := 2; i+1 < len(args); i += 2 {
		if is(args[i], "DATABASES") && string(args[i+1]) != strconv.Itoa(Databases) {
			return VersionDatabases
		}
	}
	return 0
}

// checkDatabases returns an error if DatabasesSetting cannot be set to value.
func (m *Machine) checkDatabases(value []byte) error {
	const failed = "CONFIG SET failed (possibly related to argument '" + DatabasesSetting + "') - "
	n, ok := ParseInt(value)
	if !ok || n < Databases || n > MaxDatabases {
		return NewError("ERR", fmt.Sprintf(failed+"argument must be between %d and %d inclusive", Databases, MaxDatabases))
	}
	if db, what := m.lastInUse(); int64(db) >= n {
		return NewError("ERR", fmt.Sprintf(failed+"database %d still has %s, so at least %d are needed", db, what, db+1))
	}
	return nil
}

// lastInUse returns the highest database that must not be dropped, and a description of what it still holds, for an
// error message. Session fences and user blocks do not count: they belong to a database number, and apply again if that
// database is added back. Staged transactions do not count either; like any transaction on a dropped database, they
// fail.
func (m *Machine) lastInUse() (last int, what string) {
	note := func(db int, thing string) {
		if db > last {
			last, what = db, thing
		}
	}
	for db, d := range m.dbs {
		if d.keys.keys > 0 {
			note(db, "keys")
		}
	}
	for _, x := range m.waiters.waiting {
		note(int(x.call.DB), "blocked clients")
	}
	for _, watcher := range m.watches.byID {
		for _, k := range watcher.keys {
			note(k.db, "watched keys")
		}
	}
	return last, what
}
