package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/internal/infotext"
)

// Check prints everything that would prevent a migration or that needs the operator's attention. It modifies neither
// side.
func (m *Migrator) Check(ctx context.Context) error {
	return m.run(ctx, func() error {
		if err := m.inspect(ctx, true); err != nil {
			return err
		}
		if err := m.checkLoss(ctx); err != nil {
			return err
		}
		m.say("Nothing stands in the way.")
		return nil
	})
}

// inspectOnce runs the preflight checks (see Migrator.inspect) before a subcommand begins to copy. It does nothing when
// the subcommand retries after it has already taken ownership of the migration.
func (m *Migrator) inspectOnce(ctx context.Context) error {
	if m.owned {
		return nil
	}
	return m.inspect(ctx, false)
}

// finding is the result of one preflight check: the text to print if all is fine, and any notes. A check reports an
// obstacle by returning an error instead.
type finding struct {
	fine  string
	notes []string
}

// inspect runs the preflight checks for a copy in either direction, and fails if it finds an obstacle. It prints a line
// for each obstacle and note and, if verbose is set, for each check that passes.
func (m *Migrator) inspect(ctx context.Context, verbose bool) error {
	obstacles := 0
	for _, subject := range []struct {
		name string
		look func(context.Context) (finding, error)
		back bool // back says that the check also runs before a rollback. Migrator.checkBack has the remaining checks for a rollback.
	}{
		{"connection", m.inspectConnection, true},
		{"role", m.inspectRole, true},
		{"permissions", m.inspectPermissions, true},
		{"transactions", m.inspectTransactions, true},
		{"memory", m.inspectMemory, true},
		{"databases", m.inspectDatabases, false},
		{"types", m.inspectTypes, true},
		{"commands", m.inspectCommands, false},
		{"settings", m.inspectSettings, false},
		{"cluster", m.inspectCluster, false},
		{"agents", m.inspectAgents, false},
	} {
		if m.back && !subject.back {
			continue
		}
		line := func(verdict, text string) { m.say("%-9s %-13s %s", verdict, subject.name, text) }
		found, err := subject.look(ctx)
		switch {
		case errors.As(err, new(overridable)) && m.Force:
			line("ignored", err.Error())
		case m.isRefusal(err):
			obstacles++
			line("OBSTACLE", err.Error())
		case err != nil:
			return err
		case verbose && found.notes == nil:
			line("ok", found.fine)
		}
		for _, note := range found.notes {
			line("note", note)
		}
	}
	if obstacles > 0 {
		return refuse("obstacles found: %d; nothing was changed", obstacles)
	}
	return nil
}

func (m *Migrator) inspectConnection(ctx context.Context) (finding, error) {
	ours, err := redis.String(m.atCluster(ctx, "INFO", "replication"))
	if err != nil {
		return finding{}, err
	}
	if err := m.server.checkOutside(ours); err != nil {
		return finding{}, err
	}
	version := cmp.Or(infotext.Field(m.server.info, "valkey_version"), infotext.Field(m.server.info, "redis_version"), "unknown")
	security := "without TLS"
	if m.Source.URL.TLS {
		security = "with TLS"
	}
	return finding{fine: fmt.Sprintf("%s, version %s, %s", m.server.address, version, security)}, nil
}

func (m *Migrator) inspectRole(ctx context.Context) (f finding, err error) {
	f.fine = "a master"
	// If the source's URL names a replica, using that replica's master instead is safe only for a migration that has
	// already begun.
	followed := m.record.UnderWay() || m.back && m.hasGate()
	switch {
	case m.Source.sentinels == nil && m.server.address != m.Source.URL.Address && !followed:
		return f, refuse("%s is a replica of %s: %s", m.Source.URL.Address, m.server.address, nameMaster)
	case m.back:
		return f, nil
	case m.Source.sentinels != nil:
		f.notes, err = m.adviseOnName(ctx, m.Source.master)
		return f, err
	}
	channels, err := redis.Strings(m.atSource(ctx, "PUBSUB", "CHANNELS", "__sentinel__:*"))
	if err != nil && !keycopy.IsDenied(err) {
		return f, err
	}
	if len(channels) == 0 {
		return f, nil
	}
	name := cmp.Or(m.discoverMasterName(ctx), anyMaster)
	f.notes, err = m.adviseOnName(ctx, name)
	f.notes = slices.Insert(f.notes, 0, "Sentinels watch the source. So that agents follow its failover even if it stays down, name them: "+
		sentinelsForm+name)
	return f, err
}

// The commands that the source's user should be allowed to run. A migration requires neededCommands; each row of
// usefulCommands has an optional command and the consequence of lacking it.
var (
	neededCommands = []string{
		"GET " + gateKey, "SET " + gateKey + " x", "GET " + notesKey, "SET " + notesKey + " x", "DEL " + probeKey, "EXISTS " + changedSetKey,
		"SADD " + changedSetKey + " x", "SISMEMBER " + changedSetKey + " x", "RENAMENX " + changedSetKey + " " + takenSetKey, "SSCAN " + takenSetKey + " 0",
		"UNLINK " + takenSetKey, "SCAN 0", "TYPE " + gateKey, "PTTL " + gateKey,
	}
	usefulCommands = [][2]string{
		{"INFO", "a restart, a replica or a lack of memory may go unnoticed"},
		{"CLIENT LIST", "idle writers without an agent are not detected"},
		{"EVAL return 0", "agents cannot serve while it is at maxmemory"},
	}
)

// inspectPermissions checks that the source's user may run the migration's commands. It queues them in a transaction
// that it never executes, because Redis checks a command when it is queued. Redis checks permissions first, so any
// other error, such as LOADING, shows that the user has the permission.
func (m *Migrator) inspectPermissions(ctx context.Context) (f finding, err error) {
	c, err := m.Source.dial(ctx, 2)
	if err != nil {
		return f, err
	}
	defer c.Close()
	for _, words := range [][]string{{"WATCH", gateKey}, {"UNWATCH"}, {"MULTI"}, {"EXEC"}, {"MULTI"}} {
		switch reply, err := c.do(ctx, words...); {
		case err == nil, errcode.InReply(reply, "OOM"):
		case keycopy.Code(err) == "NOPERM":
			return f, refuse("the source refuses %s: grant its user +@transaction ~%s*", words[0], gateKey)
		default:
			return f, err
		}
	}
	lack := func(line string) error {
		reply, problem := c.do(ctx, strings.Fields(line)...)
		if reply == nil {
			err = problem
		}
		if errcode.InReply(reply, "NOPERM") || errcode.InReply(reply, "ERR unknown") {
			return problem
		}
		return nil
	}
	var denied []string
	for _, line := range neededCommands {
		switch problem := lack(line); {
		case keycopy.Code(problem) == "NOPERM":
			denied = append(denied, "+"+strings.ToLower(strings.Fields(line)[0]))
		case problem != nil:
			return f, problem
		}
	}
	for _, useful := range usefulCommands {
		if lack(useful[0]) != nil {
			f.notes = append(f.notes, fmt.Sprintf("The source refuses %s, so %s.", strings.TrimSuffix(useful[0], " return 0"), useful[1]))
		}
	}
	if err == nil && denied != nil {
		slices.Sort(denied)
		rights := strings.Join(slices.Compact(denied), " ")
		err = refuse("the source refuses commands that a migration needs: grant its user %s ~%s*", rights, gateKey)
	}
	f.fine = "the source's user may run all that is needed"
	return f, err
}

func (m *Migrator) inspectTransactions(ctx context.Context) (finding, error) {
	return finding{fine: "the source takes writes, and keys of several hash slots in one transaction"}, m.probe(ctx)
}

// probe tests that agents could serve from the source, by sending the kind of transaction that an agent sends.
func (m *Migrator) probe(ctx context.Context) error {
	c, err := m.Source.dial(ctx, 2)
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.watchGate(ctx)
	if err == nil {
		// After the switch to the cluster, send no test write to the source: Migrator.signsOfUse would take it for a
		// client that still writes there.
		err = c.probe(ctx, c.gate.isOpen() && m.record.Truth() != status.Cluster)
	}
	if err == nil {
		err = c.checkWritable(ctx)
	}
	if err != nil {
		return fmt.Errorf("agents cannot serve from the source: %w", err)
	}
	return nil
}

func (m *Migrator) inspectDatabases(ctx context.Context) (f finding, err error) {
	sizes, err := m.sourceDatabases(ctx)
	if err != nil {
		return f, err
	}
	numbers := slices.Sorted(maps.Keys(sizes))
	var counts []string
	for _, db := range numbers {
		counts = append(counts, fmt.Sprintf("%s in database %d", plural.Of(sizes[db], "key"), db))
	}
	if last := slices.Max(append(numbers, m.Source.home())); last >= fsm.Databases {
		if err := tryDatabase(ctx, m.Cluster, last); err != nil {
			return f, fmt.Errorf("%w. If it is another application's, name this one's database in the URL", err)
		}
	}
	if err := m.checkOtherGates(ctx, numbers); err != nil {
		return f, err
	}
	f.fine = cmp.Or(some(counts), "no keys")
	switch {
	case len(numbers) > 1:
		f.notes = []string{fmt.Sprintf("All of these move: %s. If other applications share the source, "+
			"end the URL with this one's database.", f.fine)}
	case m.Source.URL.DB >= 0 && len(databaseSizes(m.server.info)) > len(numbers):
		f.notes = []string{fmt.Sprintf("Only database %d moves, and agents refuse the others. "+
			"To move all, name none in the URL.", m.Source.URL.DB)}
	}
	return f, nil
}

// checkOtherGates refuses to copy databases that were already switched to another cluster. It looks for gate keys in
// all of dbs, because a migration whose URL named a different database keeps its gate there.
func (m *Migrator) checkOtherGates(ctx context.Context, dbs []int) error {
	source, err := readMigrationState(ctx, m.sourceServer(), dbs)
	if slices.ContainsFunc(source.gates, func(g gate) bool { return !g.isOpen() && g.id != m.record.ID }) {
		return refuse("some of the keys are out of date since a switch to another cluster: end the URL with a database that is still in use")
	}
	return err
}

// tryDatabase returns a permanent error if target, the server that is to receive keys, does not have the database db.
func tryDatabase(ctx context.Context, target keycopy.Server, db int) error {
	copier, err := keycopy.Open(ctx, keycopy.Options{Target: target})
	if err != nil {
		return err
	}
	defer copier.Close()
	return copier.TryDatabase(ctx, db)
}

// inspectTypes checks that every key at the source is readable and has a type that Holdfast supports. It skips the scan
// if a completed copy has already covered all keys. Before a rollback it instead does a dry run of the copy, which
// reveals the keys that the source's user may not access.
func (m *Migrator) inspectTypes(ctx context.Context) (f finding, err error) {
	f.fine = "every key can be read, and is of a type that Holdfast has"
	if m.record.Phase == status.Copied {
		return f, nil
	}
	var failed []string
	o := keycopy.Options{
		Source: m.sourceServer(), Target: m.Cluster, DryRun: true, Tracked: true, Skip: IsOwnKey,
		Rate: 10 * m.Rate, // reading a key's type costs the source much less than reading its value
		Report: func(e keycopy.Event) {
			if e.Outcome == keycopy.Failed {
				failed = append(failed, fmt.Sprintf("%s (%s)", m.nameKey(e.Key), e.Detail))
			}
		},
	}
	databases, survey, fix := m.sourceDatabases, (*keycopy.Copier).Survey, "Delete the values that Holdfast lacks, and let the user read all keys"
	if m.back {
		o.Source, o.Target = o.Target, o.Source
		databases, survey, fix = m.databases, (*keycopy.Copier).Copy, "Let the source's user write all keys"
	}
	copier, err := keycopy.Open(ctx, o)
	if err != nil {
		return f, err
	}
	defer copier.Close()
	sizes, err := databases(ctx)
	if err != nil {
		return f, err
	}
	for db := range sizes {
		if err := survey(copier, ctx, keycopy.DB{From: db, To: db}); err != nil {
			return f, err
		}
	}
	if failed != nil {
		return f, refuse("%s cannot be copied: %s. %s", plural.Of(len(failed), "key"), some(failed), fix)
	}
	return f, nil
}

func (m *Migrator) inspectSettings(ctx context.Context) (f finding, err error) {
	settings, err := m.settings(ctx)
	for _, s := range settings {
		if s.isCopied() {
			f.notes = append(f.notes, fmt.Sprintf("The switch will set %s to %q, as at the source.", s.name, s.atSource))
		} else if warning := s.warning(); warning != "" {
			f.notes = append(f.notes, warning)
		}
	}
	if n := infoNumber(m.server.info, "number_of_cached_scripts"); n > 0 {
		f.notes = append(f.notes, fmt.Sprintf("The source has %s, which Redis cannot list. Scripts that clients send through an agent "+
			"are copied; start and switch name any others that clients call.", plural.Of(n, "cached script")))
	}
	f.fine = "keyspace events and the eviction policy are the same on both sides"
	return f, err
}

func (m *Migrator) inspectCluster(ctx context.Context) (f finding, err error) {
	if m.record.Truth() == status.Cluster {
		return f, refuse("the cluster has already switched: to migrate again, first run holdfast migrate back")
	}
	keys, libraries, err := m.contents(ctx)
	if err != nil {
		return f, err
	}
	f.fine = "empty, and without policies"
	switch {
	case m.record.Truth() == status.Source:
		f.fine = "a copy, which start brings up to date"
	case keys+libraries > 0:
		return f, refuse("the cluster has keys or functions: a migration needs an empty one, because it removes what the source lacks. " +
			"Keep them if the application has used this cluster, or one from whose backup it was restored: they may be newer. " +
			"holdfast import redis adds the source's keys to them")
	}
	version, err := m.version(ctx)
	if err != nil {
		return f, err
	}
	if version < fsm.VersionStaleCopies {
		f.notes = []string{fmt.Sprintf("The cluster runs version %d, so it cannot roll a migration back, and does not refuse writes to its copy. "+
			"Finish its upgrade first.", version)}
	}
	return f, m.checkPolicies(ctx)
}

func (m *Migrator) inspectAgents(ctx context.Context) (f finding, err error) {
	agents, _, err := m.clients(ctx)
	if err != nil {
		return f, err
	}
	f.fine = fmt.Sprintf("%d connected", len(agents))
	switch err := m.checkSources(ctx); {
	case errors.As(err, new(overridable)):
		f.notes = []string{fmt.Sprintf("The switch will refuse: %v.", err)}
	case err != nil:
		return f, err
	}
	if m.record.UnderWay() {
		// Skip checkAgents while a migration is in progress. An agent without --migrate-from then gets errors until it
		// is replaced, but must not block the copy.
		return f, nil
	}
	return f, m.checkAgents(ctx)
}
