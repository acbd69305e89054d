package transfer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// NewerAOF returns the path of an appendonlydir or AOF, under Redis's default name, that lies beside an RDB file and has
// later writes. It returns "" if there is none.
func NewerAOF(dump string) string {
	saved, err := os.Stat(dump)
	if err != nil || filepath.Ext(dump) != ".rdb" {
		return ""
	}
	isLater := func(file string) bool {
		info, err := os.Stat(file)
		return err == nil && info.Size() > 0 && info.ModTime().After(saved.ModTime())
	}
	for _, name := range []string{"appendonlydir", "appendonly.aof"} {
		path := filepath.Join(filepath.Dir(dump), name)
		files, _, _ := redisFiles(path)
		if slices.ContainsFunc(files, isLater) && haveOtherKeys(dump, path) {
			return path
		}
	}
	return ""
}

// haveOtherKeys reports whether two sources can be read, and differ. The time of a file proves nothing, because Redis may
// write commands to its AOF after a SAVE that has them, and a copy has new times.
func haveOtherKeys(dump, aof string) bool {
	now := time.Now().UnixMilli()
	saved, dumpErr := digestOf(dump, now)
	appended, aofErr := digestOf(aof, now)
	return dumpErr == nil && aofErr == nil && saved != appended
}

// digestOf returns a hash of the items that have not expired at a time, whatever their order.
func digestOf(path string, now int64) (digest uint64, err error) {
	source, err := OpenRDB(path, true)
	if err != nil {
		return 0, err
	}
	defer source.Close()
	for {
		item, err := source.Next()
		switch {
		case err == io.EOF:
			return digest, nil
		case errors.As(err, new(*Skip)):
		case err != nil:
			return 0, err
		case item.Deadline == 0 || item.Deadline > now:
			digest += xxhash.Sum64(fmt.Appendf(nil, "%d %d %q %s", item.DB, item.Deadline, item.Key, item.Value))
		}
	}
}
