package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/keycopy"
)

// copying is the copier of one owner, with what it has reported.
type copying struct {
	*keycopy.Copier
	mover     *Mover
	copied    int64
	shown     time.Time          // when the record last got the count
	differing []string           // marks
	scripts   bool               // scriptsMark was among the marks
	failure   error              // of the first key that could not be copied
	stop      context.CancelFunc // ends the method that runs
}

func (m *Mover) openCopier(ctx context.Context, patience time.Duration) (err error) {
	c, owner, connected := &copying{mover: m, shown: time.Now()}, m.record.Owner, false
	c.Copier, err = keycopy.Open(ctx, keycopy.Options{
		Source: m.Source, Target: m.Cluster, Replace: true, Rate: m.Rate, Patience: patience, Skip: isOwnKey,
		Report: func(e keycopy.Event) { c.report(ctx, e) },
		Notice: func(text string) { m.say("%s", text) },
		OnTarget: func(conn redis.Conn) error {
			if connected { // a write on the old connection could still overtake those on this one; a new owner fences it
				return errors.New("the connection broke")
			}
			connected = true
			_, err := conn.Do("MIGRATION", "FENCE", owner)
			return err
		},
	})
	if err == nil {
		m.copying = c
	}
	return err
}

func (c *copying) report(ctx context.Context, e keycopy.Event) {
	switch m := c.mover; e.Outcome {
	case keycopy.Failed:
		if strings.Contains(e.Detail, "FENCED") {
			c.failure = errChanged
		}
		c.failure = cmp.Or(c.failure, refuse("key %s cannot be copied: %s", shorten(e.Key), e.Detail))
	case keycopy.Missing, keycopy.Extra, keycopy.Differs:
		c.differing = append(c.differing, string(markOf(e.DB, []byte(e.Key))))
	case keycopy.Copied:
		if c.copied++; m.record.Phase == status.Copying && c.failure == nil && time.Since(c.shown) > time.Second {
			next := m.record
			next.Keys, c.shown = c.copied, time.Now()
			c.failure = m.setRecord(ctx, next)
			m.say("%d keys so far", c.copied)
		}
	}
	if c.failure != nil {
		c.stop()
	}
}

// shorten quotes the beginning of a key, because the whole of it may be a session id.
func shorten(key string) string {
	const shown = 16
	if len(key) > shown {
		return fmt.Sprintf("%q...", key[:shown])
	}
	return fmt.Sprintf("%q", key)
}

// do runs a method of the copier, and stops it at the first key that fails.
func (c *copying) do(ctx context.Context, method func(context.Context) error) error {
	ctx, c.stop = context.WithCancel(ctx)
	defer c.stop()
	err := method(ctx)
	if err != nil && strings.Contains(err.Error(), "OOM ") {
		err = refusal{err}
	}
	return cmp.Or(c.failure, err)
}

// eachDatabase runs methods of the copier on the databases in which either side has keys.
func (c *copying) eachDatabase(ctx context.Context, methods ...func(context.Context, keycopy.DB) error) error {
	atSource, err := c.Databases(ctx)
	if err != nil {
		return err
	}
	dbs, err := c.mover.databases(ctx)
	if err != nil {
		return err
	}
	for _, db := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(dbs, maps.Keys(atSource))))) {
		for _, method := range methods {
			if err := c.do(ctx, func(ctx context.Context) error { return method(ctx, keycopy.DB{From: db, To: db}) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// all makes the cluster equal to the source, but for keys that change meanwhile.
func (c *copying) all(ctx context.Context) error {
	if err := c.do(ctx, c.CopyFunctions); err != nil {
		return err
	}
	return c.eachDatabase(ctx, c.Prune, c.Copy)
}

// marked copies the keys of some marks, or removes them if the source lacks them.
func (c *copying) marked(ctx context.Context, marks []string) error {
	keys := map[int][]string{}
	for _, mark := range marks {
		if db, key, ok := parseMark(mark); ok {
			keys[db] = append(keys[db], key)
		}
		c.scripts = c.scripts || mark == scriptsMark
	}
	for db, keys := range keys {
		if err := c.do(ctx, func(ctx context.Context) error { return c.CopyKeys(ctx, keycopy.DB{From: db, To: db}, keys) }); err != nil {
			return err
		}
	}
	return nil
}

// checkUnmarked compares both sides. An agent marks a key in the transaction that writes it, so a difference without a mark is
// somebody else's doing. It is repaired either way.
func (m *Mover) checkUnmarked(ctx context.Context) error {
	c := m.copying
	if err := c.eachDatabase(ctx, c.Compare); err != nil {
		return err
	}
	marks, err := m.unmarked(ctx, c.differing)
	if err != nil || marks == nil {
		return err
	}
	if err := c.marked(ctx, marks); err != nil {
		return err
	}
	var names []string
	for _, mark := range marks {
		_, key, _ := parseMark(mark)
		names = append(names, shorten(key))
	}
	return outsiders{refuse("keys have changed without an agent since they were copied, and were copied again: %s. "+
		"Look for clients without an agent, eviction, and scripts with undeclared keys", some(names))}
}
