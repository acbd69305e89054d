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
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
)

// Check reports everything that would stop a migration or that the operator has to see to. It changes nothing.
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

// finding is the result of looking at one subject. A refusal in its place is an obstacle.
type finding struct {
	fine  string
	notes []string
}

// inspect prints a line for each obstacle and note, and with verbose also for each subject that is fine.
func (m *Migrator) inspect(ctx context.Context, verbose bool) error {
	obstacles := 0
	for _, subject := range []struct {
		name string
		look func(context.Context) (finding, error)
	}{
		{"connection", m.inspectConnection},
		{"role", m.inspectRole},
		{"permissions", m.inspectPermissions},
		{"transactions", m.inspectTransactions},
		{"memory", m.inspectMemory},
		{"databases", m.inspectDatabases},
		{"types", m.inspectTypes},
		{"settings", m.inspectSettings},
		{"cluster", m.inspectCluster},
		{"agents", m.inspectAgents},
	} {
		line := func(verdict, text string) { m.say("%-9s %-13s %s", verdict, subject.name, text) }
		found, err := subject.look(ctx)
		switch {
		case errors.As(err, new(outsiders)) && m.Force:
			line("ignored", err.Error())
		case retry.IsFinal(err):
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

func (m *Migrator) inspectConnection(context.Context) (finding, error) {
	version := cmp.Or(infoField(m.server.info, "valkey_version"), infoField(m.server.info, "redis_version"), "unknown")
	security := "without TLS"
	if m.Source.URL.TLS {
		security = "with TLS"
	}
	return finding{fine: fmt.Sprintf("%s, version %s, %s", m.server.address, version, security)}, nil
}

func (m *Migrator) inspectRole(ctx context.Context) (f finding, err error) {
	f.fine = "a master"
	if m.Source.sentinels != nil {
		f.notes, err = m.adviseOnName(ctx, m.Source.master)
		return f, err
	}
	if m.server.address != m.Source.URL.Address && !m.record.UnderWay() {
		return f, refuse("%s is a replica of %s: name the master, or its Sentinels", m.Source.URL.Address, m.server.address)
	}
	channels, err := redis.Strings(m.atSource(ctx, "PUBSUB", "CHANNELS", "__sentinel__:*"))
	if err != nil && !keycopy.IsDenied(err) {
		return f, err
	}
	if len(channels) == 0 {
		return f, nil
	}
	name := cmp.Or(m.overhearName(ctx), "MASTER-NAME")
	f.notes, err = m.adviseOnName(ctx, name)
	f.notes = slices.Insert(f.notes, 0, "Sentinels watch the source. So that agents follow its failover even if it stays down, name them: "+
		"redis+sentinel://HOST:PORT,HOST:PORT/"+name)
	return f, err
}

// What the source's user has to run, and what is lost without some others.
var (
	neededCommands = []string{
		"GET " + gateKey, "SET " + gateKey + " x", "GET " + notesKey, "SET " + notesKey + " x", "DEL " + probeKey, "EXISTS " + marksKey,
		"SADD " + marksKey + " x", "SISMEMBER " + marksKey + " x", "RENAMENX " + marksKey + " " + takenKey, "SSCAN " + takenKey + " 0",
		"UNLINK " + takenKey, "SCAN 0", "TYPE " + gateKey, "PTTL " + gateKey,
	}
	usefulCommands = [][2]string{
		{"INFO", "a restart, a replica or a lack of memory may go unnoticed"},
		{"CLIENT LIST", "idle writers without an agent are not detected"},
		{"EVAL return 0", "agents cannot serve while it is at maxmemory"},
	}
)

// inspectPermissions queues commands in a transaction that it discards, since Redis checks them then. It checks the user's
// rights first, so any other error, such as LOADING, shows that the user has them.
func (m *Migrator) inspectPermissions(ctx context.Context) (f finding, err error) {
	c, err := m.Source.dial(ctx, 2)
	if err != nil {
		return f, err
	}
	defer c.Close()
	for _, words := range [][]string{{"WATCH", gateKey}, {"UNWATCH"}, {"MULTI"}, {"EXEC"}, {"MULTI"}} {
		switch reply, err := c.do(ctx, words...); {
		case err == nil, hasCode(reply, "OOM"):
		case keycopy.IsDenied(err):
			return f, refuse("the source's user needs transactions (+@transaction) and the keys %s*: %s: %w", gateKey, words[0], err)
		default:
			return f, err
		}
	}
	lacks := func(line string) bool {
		reply, problem := c.do(ctx, strings.Fields(line)...)
		if reply == nil {
			err = problem
		}
		return hasCode(reply, "NOPERM") || hasCode(reply, "ERR unknown")
	}
	var denied []string
	for _, line := range neededCommands {
		if lacks(line) {
			denied = append(denied, "+"+strings.ToLower(strings.Fields(line)[0]))
		}
	}
	for _, useful := range usefulCommands {
		if lacks(useful[0]) {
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

// probe tries the source as an agent does.
func (m *Migrator) probe(ctx context.Context) error {
	c, err := m.Source.dial(ctx, 2)
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.arm(ctx)
	if err == nil {
		err = c.probe(ctx, c.gate.isOpen() && m.record.Truth() != status.Cluster) // a write would count for signsOfUse
	}
	switch {
	case keycopy.Code(err) == "READONLY":
		return refuse("the source is a replica: name the master, or its Sentinels")
	case err != nil:
		return fmt.Errorf("agents cannot serve from the source: %w", err)
	}
	return nil
}

const (
	markBytes = 100 // of a mark at the source, roughly
	mebibyte  = 1 << 20
)

func (m *Migrator) inspectMemory(ctx context.Context) (f finding, err error) {
	info := m.server.info
	sizes, err := m.sourceDatabases(ctx)
	if err != nil {
		return f, err
	}
	var keys, all int64
	for _, n := range sizes {
		keys += n
	}
	for _, n := range databaseSizes(info) {
		all += n
	}
	limit := infoNumber(info, "maxmemory")
	if free := limit - infoNumber(info, "used_memory"); limit > 0 && free < keys*markBytes {
		f.notes = append(f.notes, fmt.Sprintf("The source has %s left below maxmemory, and the set of changed keys takes about %d for each key "+
			"that is written. Raise maxmemory, or run start with --follow, which keeps them few.", plural.Of(max(free, 0), "byte"), markBytes))
	}
	need := float64(infoNumber(info, "used_memory_dataset")) * float64(keys) / float64(max(all, keys, 1))
	ours, err := redis.String(m.atCluster(ctx, "INFO", "memory"))
	if err != nil {
		return f, err
	}
	room := float64(infoNumber(ours, "maxmemory"))
	if room > 0 && need > room {
		return f, outsiders{refuse("the keys take about %.0f MiB at the source, and the cluster's maxmemory is %.0f MiB: raise it, "+
			"or pass --force to try", need/mebibyte, room/mebibyte)}
	}
	f.fine = fmt.Sprintf("the keys take about %.0f MiB at the source, and the cluster's maxmemory is %.0f MiB", need/mebibyte, room/mebibyte)
	if info == "" {
		f.notes = append(f.notes, "The source does not tell how much memory its keys take.")
	}
	return f, nil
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

// tryDatabase returns a refusal if a server that keys are to be copied to lacks a database.
func tryDatabase(ctx context.Context, target keycopy.Server, db int) error {
	copier, err := keycopy.Open(ctx, keycopy.Options{Target: target})
	if err != nil {
		return err
	}
	defer copier.Close()
	return copier.TryDatabase(ctx, db)
}

// inspectTypes asks for the type of every key, unless a copy has already met them all.
func (m *Migrator) inspectTypes(ctx context.Context) (f finding, err error) {
	f.fine = "every key can be read, and is of a type that Holdfast has"
	if m.record.Phase == status.Copied {
		return f, nil
	}
	var failed []string
	copier, err := keycopy.Open(ctx, keycopy.Options{
		Source: m.sourceServer(), Target: m.Cluster, DryRun: true, Skip: IsOwnKey,
		Rate:   10 * m.Rate, // a type costs the source much less than a value
		Report: func(e keycopy.Event) { failed = append(failed, fmt.Sprintf("%s (%s)", shorten(e.Key), e.Detail)) },
	})
	if err != nil {
		return f, err
	}
	defer copier.Close()
	sizes, err := m.sourceDatabases(ctx)
	if err != nil {
		return f, err
	}
	for db := range sizes {
		if err := copier.Survey(ctx, keycopy.DB{From: db, To: db}); err != nil {
			return f, err
		}
	}
	if failed != nil {
		return f, refuse("%s cannot be copied: %s. Delete the values of modules, and let the user read all keys",
			plural.Of(len(failed), "key"), some(failed))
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
		f.notes = append(f.notes, fmt.Sprintf("The source has %s, which it does not list. Scripts that clients send through an agent "+
			"move; start and switch name others that clients call.", plural.Of(n, "cached script")))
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
		return f, refuse("the cluster has keys or functions: a migration needs an empty one, because it removes what the source lacks")
	}
	version, err := m.version(ctx)
	if err != nil {
		return f, err
	}
	if version < fsm.VersionStaleCopies {
		f.notes = []string{fmt.Sprintf("The cluster runs version %d, so it has no way back, and accepts writes to its copy. "+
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
	case errors.As(err, new(outsiders)):
		f.notes = []string{fmt.Sprintf("The switch will refuse: %v.", err)}
	case err != nil:
		return f, err
	}
	if m.record.UnderWay() { // they get errors until they are replaced, but must not keep the copy from going on
		return f, nil
	}
	return f, m.checkAgents(ctx)
}
