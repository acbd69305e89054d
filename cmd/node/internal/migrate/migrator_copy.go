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
	"holdfast/cmd/node/internal/retry"
)

// copying is the copier of one owner, with what it has reported.
type copying struct {
	*keycopy.Copier
	migrator    *Migrator
	pruned      map[int]int64      // on the way back while all is running, the sizes of the source's databases before
	counting    bool               // all is running; the keys of marks would count twice
	copied      int64              // keys, by all
	shown       time.Time          // when the record last got the count
	differing   []string           // marks
	scripts     bool               // scriptsMark was among the marks
	seenScripts map[string]bool    // hashes for checkScripts, or sources for copyScriptsBack
	largest     largeKey           // since it was last reset
	failure     error              // of the first key that could not be copied
	stop        context.CancelFunc // ends the method that runs
}

// largeKey is one that is copied in pieces.
type largeKey struct {
	name   string
	length int64
}

// blame returns the end of a sentence about a slow copy.
func (k largeKey) blame() string {
	if k.length == 0 {
		return ""
	}
	return fmt.Sprintf(", and includes the key %s of length %d, which is copied whole after each write: pause its writers, or raise --hold",
		shorten(k.name), k.length)
}

// openCopier has the cluster check the ownership of the migration with each write.
func (m *Migrator) openCopier(ctx context.Context, patience time.Duration) error {
	owner := m.record.Owner
	asOwner := func(conn redis.Conn) error {
		_, err := conn.Do("MIGRATION", "FENCE", owner)
		return err
	}
	return m.open(ctx, keycopy.Options{
		Source: m.sourceServer(), Target: m.Cluster, Patience: patience,
		OnTarget: onlyOnce(asOwner), MayRemove: m.checkGate,
	})
}

// openBackCopier leaves the libraries of a shared source as they are, since they may be a neighbour's.
func (m *Migrator) openBackCopier(ctx context.Context) error {
	checkMemory := m.watchMemory()
	guard := func(c redis.Conn, db int) error {
		if err := checkMemory(c); err != nil {
			return err
		}
		return m.guardWrites(c, db)
	}
	return m.open(ctx, keycopy.Options{
		Source: m.Cluster, Target: m.sourceServer(), Patience: patience, Guard: guard,
		MayRemove:     func(ctx context.Context) error { return m.checkFlush(ctx, m.copying.pruned) },
		OnTarget:      onlyOnce(func(redis.Conn) error { return nil }),
		KeepFunctions: m.Source.URL.DB >= 0,
	})
}

// onlyOnce lets a copier have only one connection to its target. A write on a broken one could overtake those on the next, so the copy
// goes on under a new owner, which makes the target refuse that write.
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
		if strings.Contains(e.Detail, "FENCED") { // the code of a failed ownership check
			c.failure = errChanged
		}
		c.failure = cmp.Or(c.failure, refuse("key %s cannot be copied: %s", shorten(e.Key), cmp.Or(e.Detail, "a fence drops it")))
	case keycopy.Missing, keycopy.Extra, keycopy.Differs:
		c.differing = append(c.differing, string(markOf(e.DB, []byte(e.Key))))
	case keycopy.Copied:
		if c.counting && e.DB >= 0 { // and so no library
			c.copied++
			c.showProgress(ctx)
		}
	}
	if c.failure != nil {
		c.stop()
	}
}

// showProgress tells the operator and the cluster's record once a second how far the first copy is.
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

// do runs a method of the copier, and stops it at the first key that fails.
func (c *copying) do(ctx context.Context, method func(context.Context) error) error {
	ctx, c.stop = context.WithCancel(ctx)
	defer c.stop()
	err := method(ctx)
	if keycopy.Code(err) == "OOM" {
		err = retry.Final(err)
	}
	return cmp.Or(c.failure, err)
}

// databases returns those that the copy has to cover.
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

// eachDatabase runs methods of the copier on each of those databases.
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

// all makes the stale side equal to the other, but for keys that change meanwhile.
func (c *copying) all(ctx context.Context) error {
	if err := c.do(ctx, c.CopyFunctions); err != nil {
		return err
	}
	c.counting = true
	defer func() { c.counting = false }()
	return c.eachDatabase(ctx, c.Prune, c.Copy)
}

// marked copies the keys of some marks, or removes them if the truth lacks them.
func (c *copying) marked(ctx context.Context, marks []string) error {
	keys := map[int][]string{}
	hashes := map[string]bool{}
	for _, mark := range marks {
		if db, key, ok := parseMark(mark); ok && c.migrator.Source.covers(db) {
			keys[db] = append(keys[db], key)
		}
		if hash, ok := strings.CutPrefix(mark, hashMark); ok && !c.seenScripts[hash] {
			c.seenScripts[hash] = true
			hashes[hash] = true
		}
		c.scripts = c.scripts || mark == scriptsMark
	}
	for db, keys := range keys {
		if err := c.do(ctx, func(ctx context.Context) error { return c.CopyKeys(ctx, keycopy.DB{From: db, To: db}, keys) }); err != nil {
			return err
		}
	}
	return c.migrator.checkScripts(ctx, hashes)
}

// compare returns as marks the keys that differ.
func (c *copying) compare(ctx context.Context) ([]string, error) {
	c.differing = nil
	err := c.eachDatabase(ctx, c.Compare)
	return c.differing, err
}

// catchUp repeats a drain until it is short, or no longer gets shorter: the application may write faster than this copies.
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
			m.say("Catching up takes %v%s.", took.Round(time.Millisecond), m.copying.largest.blame())
		}
		if took > best-best/10 {
			setbacks++
		}
		best = min(best, took)
	}
	return nil
}
