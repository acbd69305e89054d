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

// maxRescans limits how often a scan is started, if the server keeps restarting, failing over or moving slots.
const maxRescans = 10

var (
	keyspaceLine = regexp.MustCompile(`(?m)^db(\d+):keys=(\d+)`)
	globEscapes  = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)
)

// Databases returns the number of keys in each of the source's databases that has any.
func (c *Copier) Databases(ctx context.Context) (map[int]int64, error) {
	return c.databases(ctx, c.source)
}

// TargetDatabases returns the number of keys in each of the target's databases that has any.
func (c *Copier) TargetDatabases(ctx context.Context) (map[int]int64, error) {
	return c.databases(ctx, c.target)
}

func (c *Copier) databases(ctx context.Context, s *side) (sizes map[int]int64, err error) {
	err = c.retryCall(ctx, func() error {
		sizes = map[int]int64{}
		if err := s.ensureDiscovered(ctx); err != nil {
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

// countKeys adds the number of keys in each database of one node to sizes. If INFO lists no database, it runs DBSIZE in
// each database instead.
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

// scanSource calls run on batches of the source's keys that match Options.Match.
func (c *Copier) scanSource(ctx context.Context, db DB, run step) error {
	return c.scan(ctx, c.source, db.From, c.options.Match, func(keys []string) error { return c.each(ctx, db, keys, run) })
}

// scanTarget calls run on batches of the target's keys that consist of Options.Prefix and a name that matches
// Options.Match. run receives the names without the prefix, and no temporary keys.
func (c *Copier) scanTarget(ctx context.Context, db DB, run step) error {
	return c.scan(ctx, c.target, db.To, globEscapes.Replace(c.options.Prefix)+c.options.Match, func(found []string) error {
		var keys []string
		for _, name := range found {
			if key, ok := strings.CutPrefix(name, c.options.Prefix); ok && !strings.Contains(name, temporaryTag) {
				keys = append(keys, key)
			}
		}
		return c.each(ctx, db, keys, run)
	})
}

// scan passes every matching key that exists throughout the scan to visit, at least once. It keeps its cursor across
// reconnects. It starts over if a different server process answers, because cursors are valid only within one process,
// or if slots have moved, because keys may have moved to a node that was already scanned.
func (c *Copier) scan(ctx context.Context, s *side, db int, match string, visit func([]string) error) error {
	discover := func() error { return s.discover(ctx) }
	if err := c.retryCall(ctx, discover); err != nil {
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
			if err := c.retryCall(ctx, discover); err != nil {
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

// scanNode scans one node and passes its keys to visit in batches. whole reports that the same server process answered
// from the first cursor to the last; if it is false, keys may have been missed.
func (c *Copier) scanNode(ctx context.Context, s *side, address string, db int, match string, visit func([]string) error) (whole bool, err error) {
	var keys []string
	for cursor, process := "0", ""; ; {
		var page *call
		err := c.retryCall(ctx, func() error {
			page = nil
			if !s.discovered {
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
			err = c.throttle(ctx, 1)
		} else {
			err = visit(keys[:ready])
		}
		if err != nil || cursor == "0" {
			return err == nil, err
		}
		keys = slices.Delete(keys, 0, ready)
	}
}
