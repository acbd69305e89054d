package migrate

import (
	"context"
	"fmt"
	"slices"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/plural"
	"holdfast/internal/infotext"
)

const (
	memberBytes = 100 // approximate memory that one member of the set of changed keys takes at the source
	mebibyte    = 1 << 20
)

// footprint is the memory usage of the source or the cluster, from INFO. All numbers are 0 if INFO is denied.
type footprint struct {
	side        status.Side
	limit, free float64 // maxmemory in bytes (0 if unlimited), and the bytes still free below it
	keys, bytes float64 // number of keys in the migrated databases, and their share of the dataset's bytes, estimated by key count
	shared      bool    // databases outside the migration have keys too
}

func footprintOf(side status.Side, info string, moves func(db int) bool) footprint {
	f := footprint{side: side, limit: float64(infoNumber(info, "maxmemory")), free: freeMemory(info)}
	var all float64
	for db, keys := range databaseSizes(info) {
		all += float64(keys)
		if moves(db) {
			f.keys += float64(keys)
		}
	}
	f.shared = all > f.keys
	f.bytes = float64(infoNumber(info, "used_memory_dataset")) * f.keys / max(all, 1)
	return f
}

// freeMemory returns how many more bytes of keys and values fit below a server's maxmemory, given its reply to INFO.
func freeMemory(info string) float64 {
	limit := infoNumber(info, "maxmemory")
	if infotext.Field(info, "holdfast_version") != "" { // Holdfast counts only the dataset against maxmemory
		return float64(limit - infoNumber(info, "used_memory_dataset"))
	}
	const rounding = 1.25 // the allocator of Redis rounds a value's size up by at most a quarter
	return float64(limit-infoNumber(info, "used_memory")+infoNumber(info, "mem_not_counted_for_evict")) / rounding
}

// roomFor returns how many bytes this server has available for a copy of the authoritative side. That includes the
// memory of the keys that the copy would replace.
func (f footprint) roomFor(authoritative footprint) float64 {
	if f.shared {
		// The server has databases outside the migration, which may hold its large keys. Assume therefore that the keys
		// that the copy replaces are on average no larger than those of the authoritative side.
		return f.free + min(f.bytes, authoritative.bytes*f.keys/max(authoritative.keys, 1))
	}
	return f.free + f.bytes
}

// inspectMemory refuses a copy that may not fit into the receiving side. A server at maxmemory evicts keys or refuses
// writes, which also hurts other applications that share it.
func (m *Migrator) inspectMemory(ctx context.Context) (f finding, err error) {
	info, err := redis.String(m.atCluster(ctx, "INFO"))
	if err != nil {
		return f, err
	}
	authoritative := footprintOf(status.Source, m.server.info, m.moves)
	target := footprintOf(status.Cluster, info, func(int) bool { return true })
	if m.back {
		authoritative, target = target, authoritative
	}
	f.fine = fmt.Sprintf("the keys take about %.0f MiB at the %s, and the %s's maxmemory is %.0f MiB",
		authoritative.bytes/mebibyte, authoritative.side, target.side, target.limit/mebibyte)
	if room := target.roomFor(authoritative); target.limit > 0 && authoritative.bytes > room {
		return f, m.memoryRefusal("%s, which leaves them about %.0f MiB. Once full, it evicts any of its keys or refuses writes: "+
			"raise its maxmemory, or pass --force to try", f.fine, max(room, 0)/mebibyte)
	}
	switch {
	case m.server.info == "":
		f.notes = []string{"The source does not tell how much memory it has, or how much its keys take."}
	case !m.back:
		f.notes, err = m.checkRoomForChangedSet(authoritative)
	}
	return f, err
}

// moves reports whether a database of the source is copied to the cluster or, during a rollback, overwritten from it.
func (m *Migrator) moves(db int) bool {
	if m.back {
		return slices.Contains(m.notes.Databases, db)
	}
	return m.Source.covers(db)
}

// memoryRefusal returns a refusal for lack of memory. --force overrides it only if Options.Overfill is set.
func (m *Migrator) memoryRefusal(format string, args ...any) error {
	if m.Overfill {
		return overridable{refuse(format, args...)}
	}
	return refuse(format, args...)
}

// checkRoomForChangedSet checks that the set of changed keys, which agents keep at the source, would fit into the
// source's memory if every key were written. If not, it returns a note, or refuses to start if other applications share
// the source. It never refuses a migration in progress, because only copying shrinks the set.
func (m *Migrator) checkRoomForChangedSet(source footprint) (notes []string, err error) {
	if source.limit == 0 || source.free >= source.keys*memberBytes {
		return nil, nil
	}
	lack := fmt.Sprintf("has about %s left below maxmemory, and the set of changed keys takes about %d bytes for each key that is written",
		plural.Of(int64(max(source.free, 0)), "byte"), memberBytes)
	if source.shared && !m.record.UnderWay() {
		return nil, m.memoryRefusal("the source %s, at the cost of the applications in its other databases: raise its maxmemory, "+
			"or run start with --force and --follow, which keeps the set small", lack)
	}
	return []string{fmt.Sprintf("The source %s. Raise maxmemory, or run start with --follow, which keeps the set small.", lack)}, nil
}

// watchMemory returns a check that a rollback runs before each pipeline of writes to the source, and that stops the
// copy before the source reaches maxmemory. The preflight check (inspectMemory) is not enough, because it only
// estimates, and both sides keep growing. With Options.Overfill, the returned check always passes.
func (m *Migrator) watchMemory() func(redis.Conn) error {
	if m.Overfill || infoNumber(m.server.info, "maxmemory") == 0 {
		return func(redis.Conn) error { return nil }
	}
	free := freeMemory(m.server.info)
	return func(c redis.Conn) error {
		info, err := redis.String(c.Do("INFO"))
		if err != nil {
			return err
		}
		before := free
		free = freeMemory(info)
		if growth := before - free; infoNumber(info, "maxmemory") > 0 && growth > 0 && free < 2*growth {
			return refuse("the source is nearly full, and would evict any of its keys or refuse writes: " +
				"raise its maxmemory, or pass --force to try")
		}
		return nil
	}
}
