package keycopy

import (
	"context"
	"errors"
	"fmt"
	"strconv"
)

// TryDatabase returns a permanent error if the target does not have the database db. The error names the setting to
// raise.
func (c *Copier) TryDatabase(ctx context.Context, db int) error {
	return c.retryCall(ctx, func() error { return c.target.at(ctx, "", db) })
}

// CheckDatabase is like TryDatabase, for an import that has not written anything yet. Its error adds that nothing was
// written, and suggests the flag --db.
func (c *Copier) CheckDatabase(ctx context.Context, db int) error {
	err := c.TryDatabase(ctx, db)
	if errors.As(err, new(databaseError)) {
		return fmt.Errorf("%w; nothing was written, and --db puts the keys into another database", err)
	}
	return err
}

// Longest returns the length in bytes of the longest argument that the target accepts (proto-max-bulk-len).
func (c *Copier) Longest(ctx context.Context) (int, error) {
	err := c.retryCall(ctx, func() error { return c.writer.learnLongest(ctx) })
	return c.writer.longest, err
}

func (w *writer) learnLongest(ctx context.Context) error {
	if w.longest != 0 {
		return nil
	}
	setting, err := w.setting(ctx, "proto-max-bulk-len")
	if err != nil {
		return err
	}
	w.longest, _ = strconv.Atoi(setting)
	switch { // if proto-max-bulk-len cannot be read, assume the default of Holdfast or Redis
	case w.longest != 0:
	case w.holdfast:
		w.longest = 32 << 20
	default:
		w.longest = 512 << 20
	}
	return nil
}

// Capacity returns the target's maxmemory in bytes. It returns 0 if the target has no limit, evicts keys, is sharded or
// does not reveal its settings.
func (c *Copier) Capacity(ctx context.Context) (bytes int64, err error) {
	err = c.retryCall(ctx, func() error {
		policy, err := c.target.setting(ctx, "maxmemory-policy")
		if err != nil || policy != "noeviction" || c.target.owners != nil {
			return err
		}
		limit, err := c.target.setting(ctx, "maxmemory")
		bytes, _ = strconv.ParseInt(limit, 10, 64)
		return err
	})
	return bytes, err
}

// setting returns the value of a setting from CONFIG GET, or "" if the user may not read it.
func (s *side) setting(ctx context.Context, name string) (string, error) {
	get := newCall("", command{"CONFIG", "GET", name})
	if err := s.run(ctx, anyDB, get); err != nil {
		return "", err
	}
	return text(nth(get.replies[0], 1)), nil
}
