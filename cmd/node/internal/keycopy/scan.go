package keycopy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm"
)

// maxRescans bounds how often a scan starts over.
const maxRescans = 10

var (
	keyspaceLine = regexp.MustCompile(`(?m)^db(\d+):keys=(\d+)`)
	globEscapes  = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)
)

// Databases returns the number of keys in each of the source's databases that has any.
func (c *Copier) Databases(ctx context.Context) (map[int]int64, error) {
	return c.databases(ctx, c.source)
}

// TargetDatabases is Databases for the target.
func (c *Copier) TargetDatabases(ctx context.Context) (map[int]int64, error) {
	return c.databases(ctx, c.target)
}

func (c *Copier) databases(ctx context.Context, s *side) (sizes map[int]int64, err error) {
	err = c.persist(ctx, func() error {
		sizes = map[int]int64{}
		if err := s.ensureKnown(ctx); err != nil {
			return err
		}
		for _, address := range s.primaries {
			if err := s.countKeys(ctx, address, sizes); err != nil {
				return err
			}
		}
		return nil
	})
	return sizes, err
}

// countKeys adds a node's keys to sizes. Without INFO, it tries one database after the other.
func (s *side) countKeys(ctx context.Context, address string, sizes map[int]int64) error {
	add := func(db int, keys int64) {
		if keys > 0 {
			sizes[db] += keys
		}
	}
	info := newCall("", command{"INFO", "keyspace"})
	if err := s.at(ctx, address, anyDB, info); err != nil {
		return err
	}
	if lines := keyspaceLine.FindAllStringSubmatch(text(info.replies[0]), -1); lines != nil {
		for _, line := range lines {
			db, _ := strconv.Atoi(line[1])
			keys, _ := strconv.ParseInt(line[2], 10, 64)
			add(db, keys)
		}
		return nil
	}
	for db := range fsm.MaxDatabases {
		size := newCall("", command{"DBSIZE"})
		switch err := s.at(ctx, address, db, size); {
		case errors.As(err, new(databaseError)):
			return nil
		case err != nil:
			return err
		case size.refusal != nil:
			return s.final("count the keys", size.refusal)
		}
		add(db, number(size.replies[0]))
	}
	return nil
}

// scanSource runs a step on the source's keys that match.
func (c *Copier) scanSource(ctx context.Context, db DB, run step) error {
	return c.scan(ctx, c.source, db.From, c.options.Match, func(keys []string) error { return c.each(ctx, db, keys, run) })
}

// scanTarget runs a step on the target's keys that have the prefix and then match, under their names at the source.
func (c *Copier) scanTarget(ctx context.Context, db DB, run step) error {
	return c.scan(ctx, c.target, db.To, globEscapes.Replace(c.options.Prefix)+c.options.Match, func(found []string) error {
		var keys []string
		for _, name := range found {
			if key, ok := strings.CutPrefix(name, c.options.Prefix); ok && !strings.Contains(name, temporaryMark) {
				keys = append(keys, key)
			}
		}
		return c.each(ctx, db, keys, run)
	})
}

// scan visits at least once every key that exists throughout. It keeps its cursor across broken connections. It starts over
// if another process answers, whose cursors mean something else, or if slots have moved, perhaps to a node that was done.
func (c *Copier) scan(ctx context.Context, s *side, db int, match string, visit func([]string) error) error {
	discover := func() error { return s.discover(ctx) }
	if err := c.persist(ctx, discover); err != nil {
		return err
	}
	for range maxRescans {
		owners, whole := s.owners, true
		for _, address := range s.primaries {
			var err error
			whole, err = c.scanNode(ctx, s, address, db, match, visit)
			if err != nil {
				return err
			}
			if !whole {
				break
			}
		}
		if s.owners != nil {
			if err := c.persist(ctx, discover); err != nil {
				return err
			}
		}
		if whole && slices.Equal(owners, s.owners) {
			return nil
		}
		c.notice("the %s may have restarted, failed over or moved slots: scanning it again", s.name)
	}
	return fmt.Errorf("the %s has changed during each of %d scans", s.name, maxRescans)
}

// scanNode reports whether one process has answered from the first cursor to the last.
func (c *Copier) scanNode(ctx context.Context, s *side, address string, db int, match string, visit func([]string) error) (whole bool, err error) {
	var keys []string
	for cursor, process := "0", ""; ; {
		var page *call
		err := c.persist(ctx, func() error {
			page = nil
			if !s.known {
				if err := s.discover(ctx); err != nil || !slices.Contains(s.primaries, address) {
					return err
				}
			}
			page = newCall("", command{"SCAN", cursor, "MATCH", match, "COUNT", c.options.Batch})
			return s.at(ctx, address, db, page)
		})
		switch {
		case err != nil || page == nil || process != "" && process != s.links[address].process:
			return false, err
		case page.refusal != nil:
			return false, s.final("SCAN", page.refusal)
		}
		process = s.links[address].process
		cursor = text(nth(page.replies[0], 0))
		if cursor == "" {
			return false, s.final("SCAN", errors.New("the reply has no cursor"))
		}
		for _, key := range list(nth(page.replies[0], 1)) {
			keys = append(keys, text(key))
		}
		ready := len(keys)
		if cursor != "0" {
			ready -= ready % c.options.Batch
		}
		if ready == 0 {
			err = c.pace(ctx, 1)
		} else {
			err = visit(keys[:ready])
		}
		if err != nil || cursor == "0" {
			return err == nil, err
		}
		keys = slices.Delete(keys, 0, ready)
	}
}
