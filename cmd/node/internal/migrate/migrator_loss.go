package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
)

const lostGate = "the source has lost its data or a part of it, as in a restart, a failover or a flush: its key " + gateKey + " is gone"

// suspectLoss returns a reason to suspect that the source, although it is authoritative, has lost keys. It returns ""
// if nothing suggests a loss.
func (m *Migrator) suspectLoss(ctx context.Context) (string, error) {
	switch {
	case !m.isRecordedSource():
		return "the cluster has a copy of another Redis, " + m.record.Source, nil
	case !m.hasGate():
		return lostGate, nil
	case m.notes.Process != "" && m.server.process() != "" && m.notes.Process != m.server.process():
		return "the source has restarted or failed over since the last copy", nil
	}
	atSource, err := m.sourceDatabases(ctx)
	if err != nil {
		return "", err
	}
	atCluster, err := m.databases(ctx)
	if dbs := halved(atSource, atCluster); dbs != nil {
		return describeHalved(status.Source, dbs[0]), nil
	}
	return "", err
}

// halved returns the databases in which the authoritative side has less than half as many keys as the stale side, which
// suggests a flush. Testing for an empty database would not work, because a running application refills it at once.
func halved(authoritative, stale map[int]int64) (dbs []int) {
	for _, db := range slices.Sorted(maps.Keys(stale)) {
		if 2*authoritative[db] < stale[db] {
			dbs = append(dbs, db)
		}
	}
	return dbs
}

func describeHalved(authoritative status.Side, db int) string {
	return fmt.Sprintf("the %s has lost more than half of the keys in database %d, as in a flush", authoritative, db)
}

// checkLoss returns an error if the source is stale, or may have lost keys that the cluster still has. Options.Discard
// disables the check. It must run before anything deletes keys from the cluster, or opens the gate (the source's key
// that admits or stops agents).
func (m *Migrator) checkLoss(ctx context.Context) error {
	switch stale := m.gate.staleness(m.record); {
	case m.Discard:
		return nil
	case stale != nil:
		return stale
	case m.record.Truth() != status.Source:
		return nil
	case !m.Source.isGiven():
		keys, _, err := m.contents(ctx)
		if err != nil || keys == 0 {
			return err
		}
		return refuse("without --from, nothing shows that the source still has its data, so the cluster's %s may be the only copy. "+
			"Give --from, or delete the copy with --discard", plural.Of(keys, "key"))
	}
	lossReason, err := m.suspectLoss(ctx)
	if err != nil || lossReason == "" {
		return err
	}
	onlyInCluster, err := m.onlyInCluster(ctx)
	if err != nil || len(onlyInCluster) == 0 {
		return err
	}
	fix := "To put such keys back into the source, run holdfast import redis --allow-stale from the cluster to it; " +
		"that also revives sessions which have ended since the last copy"
	if !m.isRecordedSource() { // this Redis is not the migration's recorded source, so do not advise importing into it
		fix = "To keep them, name that Redis"
	}
	return refuse("%s. Only the cluster has %s, which this would delete: %s. %s. To delete them, pass --discard",
		lossReason, plural.Of(len(onlyInCluster), "key"), m.someKeys(onlyInCluster), fix)
}

// onlyInCluster returns the keys that the cluster has and the source lacks, encoded by memberOf. It omits keys in the
// set of changed keys, which an agent's client may have deleted.
func (m *Migrator) onlyInCluster(ctx context.Context) (members []string, err error) {
	copier, err := keycopy.Open(ctx, keycopy.Options{
		Source: m.sourceServer(), Target: m.Cluster, DryRun: true, Skip: IsOwnKey,
		Report: func(e keycopy.Event) {
			if e.Outcome != keycopy.Gone {
				members = append(members, string(memberOf(e.DB, []byte(e.Key))))
			}
		},
	})
	if err != nil {
		return nil, err
	}
	defer copier.Close()
	sizes, err := m.databases(ctx)
	if err != nil {
		return nil, err
	}
	for db := range sizes {
		if err := copier.Prune(ctx, keycopy.DB{From: db, To: db}); err != nil {
			return nil, err
		}
	}
	slices.Sort(members)
	return m.untracked(ctx, slices.Compact(members))
}

// checkDatabasesBack determines which of the source's databases a rollback will overwrite, and stores them in m.notes.
func (m *Migrator) checkDatabasesBack(ctx context.Context) error {
	atSource, err := m.sourceDatabases(ctx)
	if err != nil {
		return err
	}
	switch {
	case !m.hasGate():
		m.notes = notes{}
	case m.notes.Databases == nil: // no moved databases are recorded: the switch was interrupted, or made by release 0.1.0
		m.notes.Databases = slices.Sorted(maps.Keys(atSource))
		m.notes.At = m.record.At / 1000
	}
	_, err = m.backDatabases(ctx)
	return err
}

// checkFlush refuses a rollback if the cluster seems to have been flushed, because the rollback would then delete what
// may be the only copy of the keys. atSource has the number of keys in each of the source's databases.
func (m *Migrator) checkFlush(ctx context.Context, atSource map[int]int64) error {
	if m.Discard || len(atSource) == 0 {
		return nil
	}
	atCluster, err := m.databases(ctx)
	if err != nil {
		return err
	}
	for _, db := range halved(atCluster, atSource) {
		loss := describeHalved(status.Cluster, db)
		switch {
		case !m.moves(db):
			continue
		case len(atCluster) == 0:
			loss = "the cluster has no keys"
		case atSource[db] == 1: // the source's only key may be a lock that was released on purpose, so its absence is no sign of a flush
			continue
		}
		return refuse("%s. A rollback would delete most or all of the %s in the source's database %d, which may be the only copy. "+
			"To undo a flush, first run holdfast import backup. To delete them, pass --discard", loss, plural.Of(atSource[db], "key"), db)
	}
	return nil
}

// checkOverwriting runs before a rollback. Unless Options.Discard is set, it refuses if the source has data that the
// cluster has lost or has never had.
func (m *Migrator) checkOverwriting(ctx context.Context) error {
	atSource, err := m.sourceDatabases(ctx)
	if err != nil || m.Discard {
		return err
	}
	if err := m.checkFlush(ctx, atSource); err != nil {
		return err
	}
	signs, err := m.signsOfUse(ctx)
	if err != nil || signs == nil {
		return err
	}
	return refuse("somebody has used the source since the switch: %s. A rollback would undo what was written there. "+
		"To overwrite it with the cluster's keys, pass --discard", strings.Join(signs, "; "))
}

// backDatabases returns the databases that a rollback overwrites: those that were moved, and those in which the cluster
// has gained keys since. It refuses if the source has keys in such a database that were never moved.
func (m *Migrator) backDatabases(ctx context.Context) ([]int, error) {
	atCluster, err := m.databases(ctx)
	if err != nil {
		return nil, err
	}
	for _, db := range slices.Sorted(maps.Keys(atCluster)) {
		if !m.Source.covers(db) {
			return nil, refuse("the cluster has %s in database %d, which is not the migration's and would stay behind in a copy: "+
				"import that database elsewhere, and empty it", plural.Of(atCluster[db], "key"), db)
		}
		if slices.Contains(m.notes.Databases, db) {
			continue
		}
		atSource, err := m.sourceDatabases(ctx)
		if err != nil {
			return nil, err
		}
		if atSource[db] > 0 && !m.Discard {
			return nil, refuse("the source has %s in database %d, which is not known to have been moved and which a rollback would "+
				"overwrite. If that database is out of date, pass --discard", plural.Of(atSource[db], "key"), db)
		}
		if db != m.Source.home() {
			if err := tryDatabase(ctx, m.sourceServer(), db); err != nil {
				return nil, fmt.Errorf("the cluster has %s that cannot be copied back: %w", plural.Of(atCluster[db], "key"), err)
			}
		}
		m.notes.Databases = append(m.notes.Databases, db)
		if m.copying == nil { // the rollback has not begun to copy keys, so prepareBack will save m.notes later
			continue
		}
		if _, err := m.guarded(ctx, m.setNotes()); err != nil {
			return nil, err
		}
	}
	return m.notes.Databases, nil
}
