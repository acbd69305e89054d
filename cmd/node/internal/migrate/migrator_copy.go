package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
)

// copying is the keycopy.Copier of one attempt of holdfast migrate, together with the results that the Copier has
// reported.
type copying struct {
	*keycopy.Copier
	migrator *Migrator
	// during a rollback's full copy, the number of keys that each source database had before it; otherwise nil
	sizesBeforeCopy map[int]int64
	counting        bool               // a full copy is running; keys that are copied again after a change are not counted
	copied          int64              // number of keys that full copies (copying.all) have copied
	shown           time.Time          // when the count of copied keys was last written to the cluster's migration record
	differing       []string           // keys that compare has found to differ, encoded by memberOf
	scripts         bool               // the set of changed keys has shown that a script ran (scriptsMember)
	seenScripts     map[string]bool    // scripts already handled, keyed by hash (checkScripts) or by text (copyScriptsBack)
	largest         largeKey           // largest key copied in pieces during the current catch-up round or hold
	failure         error              // error for the first key that could not be copied
	stop            context.CancelFunc // cancels the Copier method that copying.do is running
}

// largeKey names a key that was too large to copy at once, and so was copied in pieces.
type largeKey struct {
	name   string
	length int64
}

// explanation returns a clause that names the key as a cause of a slow copy, to append to a message. It returns "" for
// the zero largeKey.
func (k largeKey) explanation(nameKey func(string) string) string {
	if k.length == 0 {
		return ""
	}
	return fmt.Sprintf(", and includes the key %s of length %d, which is copied whole after each write: pause its writers, or raise --hold",
		nameKey(k.name), k.length)
}

// openCopier opens the copier from the source to the cluster. Its connection makes the cluster check, with each write,
// that this attempt still owns the migration.
func (m *Migrator) openCopier(ctx context.Context, retryTimeout time.Duration) error {
	owner := m.record.Owner
	asOwner := func(conn redis.Conn) error {
		_, err := conn.Do("MIGRATION", "FENCE", owner)
		return err
	}
	return m.open(ctx, keycopy.Options{
		Source: m.sourceServer(), Target: m.Cluster, RetryTimeout: retryTimeout,
		OnTarget: onlyOnce(asOwner), MayRemove: m.checkGate,
	})
}

// openBackCopier opens the copier from the cluster to the source, for a rollback. Its writes are conditional on the
// migration's gate key at the source. If the migration covers only one database of the source, the copier does not
// overwrite function libraries, which may belong to another application.
func (m *Migrator) openBackCopier(ctx context.Context) error {
	checkMemory := m.watchMemory()
	guard := func(c redis.Conn, db int) error {
		if err := checkMemory(c); err != nil {
			return err
		}
		return m.guardWrites(c, db)
	}
	return m.open(ctx, keycopy.Options{
		Source: m.Cluster, Target: m.sourceServer(), RetryTimeout: retryTimeout, Guard: guard,
		MayRemove:     func(ctx context.Context) error { return m.checkFlush(ctx, m.copying.sizesBeforeCopy) },
		OnTarget:      onlyOnce(func(redis.Conn) error { return nil }),
		KeepFunctions: m.Source.URL.DB >= 0,
	})
}

// onlyOnce wraps a keycopy.Options.OnTarget callback so that the copier cannot reconnect to its target. A delayed write
// on a broken connection could arrive after newer writes on the next connection. The copy therefore restarts under a
// new owner, which makes the target refuse the delayed write.
func onlyOnce(greet func(redis.Conn) error) func(redis.Conn) error {
	connected := false
	return func(conn redis.Conn) error {
		if connected {
			return errConnectionBroke
		}
		connected = true
		return greet(conn)
	}
}

func (m *Migrator) open(ctx context.Context, o keycopy.Options) (err error) {
	c := &copying{migrator: m, shown: time.Now(), seenScripts: map[string]bool{}}
	o.Replace, o.Tracked = true, true
	o.Rate = m.Rate
	o.Skip = IsOwnKey
	o.Report = func(e keycopy.Event) { c.report(ctx, e) }
	o.Notice = func(text string) { m.say("%s", text) }
	o.OnLarge = func(key string, length int64) {
		if length > c.largest.length {
			c.largest = largeKey{key, length}
		}
	}
	c.Copier, err = keycopy.Open(ctx, o)
	if err == nil {
		m.copying = c
	}
	return err
}

func (c *copying) report(ctx context.Context, e keycopy.Event) {
	switch e.Outcome {
	case keycopy.Failed, keycopy.Fenced:
		if strings.Contains(e.Detail, "FENCED") { // FENCED is the error code of the cluster's ownership check
			c.failure = errChanged
		}
		key := c.migrator.nameKey(e.Key)
		c.failure = cmp.Or(c.failure, refuse("key %s cannot be copied: %s", key, cmp.Or(e.Detail, "a fence drops it")))
	case keycopy.Missing, keycopy.Extra, keycopy.Differs:
		c.differing = append(c.differing, string(memberOf(e.DB, []byte(e.Key))))
	case keycopy.Copied:
		if c.counting && e.DB >= 0 { // count only keys; a function library has DB -1
			c.copied++
			c.showProgress(ctx)
		}
	}
	if c.failure != nil {
		c.stop()
	}
}

// showProgress prints the number of keys copied so far and writes it to the cluster's migration record, at most once
// per second and only during the first copy.
func (c *copying) showProgress(ctx context.Context) {
	m := c.migrator
	if m.record.Phase != status.Copying || c.failure != nil || time.Since(c.shown) <= time.Second {
		return
	}
	c.shown = time.Now()
	next := m.record
	next.Keys = c.copied
	c.failure = m.setRecord(ctx, next)
	m.say("%s so far", plural.Of(c.copied, "key"))
}

// do runs a method of the Copier, and cancels it at the first key that cannot be copied.
func (c *copying) do(ctx context.Context, method func(context.Context) error) error {
	ctx, c.stop = context.WithCancel(ctx)
	defer c.stop()
	err := method(ctx)
	if keycopy.Code(err) == "OOM" {
		err = refuse("%w The copy must have every key, those of guests too: raise the maxmemory of the full side, "+
			"or delete keys from the authoritative one, and run this command again", err)
	}
	return cmp.Or(c.failure, err)
}

// databases returns the numbers of the databases that the copy has to cover.
func (c *copying) databases(ctx context.Context) ([]int, error) {
	m := c.migrator
	if m.back {
		return m.backDatabases(ctx)
	}
	sizes, err := c.Databases(ctx)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(sizes, func(db int, _ int64) bool { return !m.Source.covers(db) })
	atCluster, err := m.databases(ctx)
	maps.Copy(sizes, atCluster)
	return slices.Sorted(maps.Keys(sizes)), err
}

// eachDatabase runs the given Copier methods, in order, on each database that the copy has to cover.
func (c *copying) eachDatabase(ctx context.Context, methods ...func(context.Context, keycopy.DB) error) error {
	dbs, err := c.databases(ctx)
	if err != nil {
		return err
	}
	for _, db := range dbs {
		for _, method := range methods {
			if err := c.do(ctx, func(ctx context.Context) error { return method(ctx, keycopy.DB{From: db, To: db}) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// all performs a full copy: it makes the stale side equal to the authoritative side, except for keys that change
// meanwhile.
func (c *copying) all(ctx context.Context) error {
	if err := c.do(ctx, c.CopyFunctions); err != nil {
		return err
	}
	c.counting = true
	defer func() { c.counting = false }()
	return c.eachDatabase(ctx, c.Prune, c.Copy)
}

// copyMembers takes members of the set of changed keys, and copies the keys that they name. It removes a key from the
// copy if the authoritative side does not have it. It also handles the special members that report the use of scripts.
func (c *copying) copyMembers(ctx context.Context, members []string) error {
	keys := map[int][]string{}
	hashes := map[string]bool{}
	for _, member := range members {
		if db, key, ok := parseMember(member); ok && c.migrator.Source.covers(db) {
			keys[db] = append(keys[db], key)
		}
		if hash, ok := strings.CutPrefix(member, hashMemberPrefix); ok && !c.seenScripts[hash] {
			c.seenScripts[hash] = true
			hashes[hash] = true
		}
		c.scripts = c.scripts || member == scriptsMember
	}
	for db, keys := range keys {
		if err := c.do(ctx, func(ctx context.Context) error { return c.CopyKeys(ctx, keycopy.DB{From: db, To: db}, keys) }); err != nil {
			return err
		}
	}
	return c.migrator.checkScripts(ctx, hashes)
}

// compare compares both sides, and returns the keys that differ, encoded by memberOf.
func (c *copying) compare(ctx context.Context) ([]string, error) {
	c.differing = nil
	err := c.eachDatabase(ctx, c.Compare)
	return c.differing, err
}

// catchUp repeatedly calls drain, which copies the changed keys, until one round takes less time than the parameter
// short. It also stops, without an error, after three rounds that were not at least 10% faster than the best round,
// because the application may write faster than keys can be copied.
func (m *Migrator) catchUp(ctx context.Context, short time.Duration, drain func(context.Context) error) error {
	const maxSetbacks = 3
	for best, setbacks := time.Duration(math.MaxInt64), 0; setbacks < maxSetbacks; {
		begun := time.Now()
		m.copying.largest = largeKey{}
		err := drain(ctx)
		took := time.Since(begun)
		if err != nil || took < short {
			return err
		}
		if took > time.Second {
			m.say("Catching up takes %v%s.", took.Round(time.Millisecond), m.copying.largest.explanation(m.nameKey))
		}
		if took > best-best/10 {
			setbacks++
		}
		best = min(best, took)
	}
	return nil
}
