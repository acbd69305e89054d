package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/plural"
)

// Why a backup is kept beyond Config.Keep.
const (
	keptForKeys   = "every later backup has at most half its keys"
	keptForWrites = "the cluster that took over the destination may lack some of its writes"
)

// protection returns why retention never removes the ith backup, or "".
func (c *catalog) protection(i int) string {
	e := c.backups[i]
	switch {
	case slices.ContainsFunc(c.labels, func(l label) bool { return l.first && l.backup.number == e.number+1 }):
		return keptForWrites
	case i > 0 && e.keys > 0 && !slices.ContainsFunc(c.backups[:i], func(newer entry) bool { return 2*newer.keys > e.keys }):
		return keptForKeys
	}
	return ""
}

// recent returns the names of the newest of some backups. Beside those it has the last of as many intervals, so that backups
// outside the schedule do not shorten the history.
func (c Config) recent(backups []entry) map[string]bool {
	names := map[string]bool{}
	intervals := map[time.Time]bool{}
	for i, e := range backups {
		interval := e.at.Truncate(c.Every)
		if i < c.Keep || len(intervals) < c.Keep && !intervals[interval] {
			names[e.name] = true
			intervals[interval] = true
		}
	}
	return names
}

// surplus is a file that retention removes.
type surplus struct {
	name string
	at   time.Time // as its name tells, which is a little before it was stored
}

// surplusBackups counts a second time without the backups that have no keys, so that those do not push the others out.
func (c *catalog) surplusBackups(config Config) (files []surplus) {
	recent := config.recent(c.backups)
	recentWithKeys := config.recent(slices.DeleteFunc(slices.Clone(c.backups), func(e entry) bool { return e.keys == 0 }))
	for i, e := range slices.Backward(c.backups) {
		if !recent[e.name] && !recentWithKeys[e.name] && c.protection(i) == "" {
			files = append(files, surplus{e.name, e.at})
		}
	}
	return files
}

// surplusLog returns the segments that belong to no backup, after their end markers, and the labels that none needs.
func (c *catalog) surplusLog() (files []surplus) {
	type stretch struct {
		chain       string
		after, last uint64
	}
	var kept []stretch
	for _, e := range c.backups {
		l, _ := c.label(e)
		kept = append(kept, stretch{l.chain, l.Index, c.stretch(l)})
	}
	newest, _ := c.label(c.backups[0])
	isSurplus := func(s segment) bool {
		// A later one may be of a chain whose first backup is on its way, unless a wrong clock has dated it.
		isLater := !s.Time.Before(newest.Time) && time.Until(s.Time) < litterAge
		return !isLater && !slices.ContainsFunc(kept, func(k stretch) bool { return k.chain == s.chain && s.Index > k.after && s.after < k.last })
	}
	for _, s := range c.ends {
		if isSurplus(s) {
			files = append(files, surplus{s.endName(), s.Time})
		}
	}
	for _, s := range c.allSegments() {
		if isSurplus(s) {
			files = append(files, surplus{s.name(), s.Time})
		}
	}
	for _, l := range c.labels {
		if !c.needs(l) {
			files = append(files, surplus{l.name(), l.backup.at})
		}
	}
	return files
}

// needs reports whether a label is that of a backup, of one that is on its way, or ends the stretch of one.
func (c *catalog) needs(l label) bool {
	number := l.backup.number
	return !c.hasFailed(l) && (c.hasNumber(number) || number > c.backups[0].number || c.hasNumber(number-1))
}

// litterAge is long enough for a claim, and for an upload. That of a backup may take longer, but none runs beside prune.
const litterAge = time.Hour

// litter returns what killed nodes and claimants have left long ago, or under a wrong clock.
func (c *catalog) litter() (files []surplus) {
	for _, name := range c.names {
		if claim, isAnswer := strings.CutSuffix(name, refusedSuffix); isAnswer && slices.Contains(c.names, claim) {
			continue // or the claim might be answered again
		}
		at := claimTime(name)
		if m := unfinished.FindStringSubmatch(name); m != nil {
			e, _ := parseName(m[1])
			l, _ := parseLabel(m[1])
			s, _ := parseSegment(m[1])
			end, _ := parseEnd(m[1])
			at = cmp.Or(e.at, l.backup.at, s.Time, end.Time, claimTime(m[1]))
		}
		if !at.IsZero() && time.Since(at).Abs() > litterAge {
			files = append(files, surplus{name, at})
		}
	}
	return files
}

// prune applies retention after a backup, and returns the catalog of the backups that are left.
func (d destination) prune(ctx context.Context, newest string, config Config) (*catalog, error) {
	c, err := d.catalog(ctx)
	if err != nil {
		return nil, err
	}
	if len(c.backups) == 0 || c.backups[0].name != newest {
		return nil, fmt.Errorf("%s is not the newest backup in the listing", d.Address(newest))
	}
	removed, backupsErr := d.removeAll(ctx, c.surplusBackups(config), config)
	c.backups = slices.DeleteFunc(c.backups, func(e entry) bool { return removed[e.name] })
	_, logErr := d.removeAll(ctx, slices.Concat(c.surplusLog(), c.litter()), config)
	return c, cmp.Or(backupsErr, logErr)
}

// isOverdue reports whether a file is older than the history that is to be kept. A younger one may be under a bucket's lock that
// fits the settings, as are the end markers and the labels of failed attempts.
func (c Config) isOverdue(f surplus) bool {
	return time.Since(f.at).Abs()/c.Every >= time.Duration(c.Keep)
}

// After maxRefusals in a row a removal changes its order, and after as many again it ends, so that a store which refuses
// everything gets few requests.
const maxRefusals = 100

// removeAll goes on past files that cannot be removed, and fails if one is left that is overdue. It begins with the oldest,
// since a bucket's lock covers the younger ones. But many old files may be under a hold, so it gets past them in random order.
func (d destination) removeAll(ctx context.Context, files []surplus, config Config) (removed map[string]bool, err error) {
	slices.SortStableFunc(files, func(a, b surplus) int { return a.at.Compare(b.at) })
	removed = map[string]bool{}
	var first error
	refusals := 0
	for i := range files {
		if refusals == maxRefusals {
			rest := files[i:]
			rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		}
		err := d.remove(ctx, files[i].name)
		if err == nil {
			removed[files[i].name] = true
			refusals = 0
			continue
		}
		first = cmp.Or(first, err)
		refusals++
		if refusals == 2*maxRefusals || ctx.Err() != nil || errors.Is(err, errStalled) {
			break
		}
	}
	if slices.ContainsFunc(files, func(f surplus) bool { return !removed[f.name] && config.isOverdue(f) }) {
		return removed, fmt.Errorf("%s could not be removed: %w", plural.Of(len(files)-len(removed), "file"), first)
	}
	return removed, nil
}
