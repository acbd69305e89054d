//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/test/kit/harness"
)

// killAlone kills a node after which everything that was acknowledged is on the other nodes.
func (a *arena) killAlone(victim *harness.Node) error {
	if err := victim.Kill(); err != nil {
		return err
	}
	// This write is acknowledged by a majority without the victim, so all writes before it are there.
	c := a.newClient(a.Others(victim)[0])
	defer c.Close()
	_, err := c.Must("SET", "others", "have it")
	return err
}

func emptyDisk(a *arena, victims []*harness.Node, _ *rand.Rand) error {
	return errors.Join(a.killAlone(victims[0]), victims[0].Wipe())
}

// damageDisk damages a file of a node and starts it. Either the node becomes ready like the others:
// then Ready and Agree tell whether that was right. Or it names the file and ends: then its disk is
// emptied, as an operator would do.
func damageDisk(a *arena, victims []*harness.Node, dice *rand.Rand) error {
	victim := victims[0]
	if err := a.killAlone(victim); err != nil {
		return err
	}
	what, err := a.damage(victim, dice)
	if err != nil {
		return err
	}
	a.Note("damaged: %s", what)
	before := len(victim.Log())
	if err := victim.Start(); err != nil {
		return err
	}
	for range 600 {
		if !victim.Running() || victim.Ready() == nil {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if victim.Running() {
		return nil
	}
	said := victim.Log()[before:]
	if status, err := victim.Wait(time.Second); err != nil || status != 1 || !strings.Contains(said, victim.Dir) {
		a.find("%v, %s: it ends with status %d (%v) and says:\n%s", victim, what, status, err, tail(said))
	}
	a.Note("%v: %s", victim, tail(said))
	return errors.Join(victim.Wipe(), victim.Start())
}

// damage flips a bit of a file of a node that does not run, or cuts off the end of the file.
func (a *arena) damage(n *harness.Node, dice *rand.Rand) (what string, err error) {
	err = a.hostOf(n).Enter(func() error {
		var files []string
		err := filepath.WalkDir(filepath.Join(n.Dir, "raft"), func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() && !strings.Contains(path, "spare") {
				files = append(files, path)
			}
			return err
		})
		if err != nil || len(files) == 0 {
			return errors.Join(err, fmt.Errorf("%d files in %s", len(files), n.Dir))
		}
		slices.Sort(files)
		path := files[dice.IntN(len(files))]
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		used := len(data) // without the zeros of reserved space
		for used > 0 && data[used-1] == 0 {
			used--
		}
		if used == 0 {
			what = path + " was empty"
			return nil
		}
		at := dice.IntN(used)
		if dice.IntN(3) == 0 {
			what = fmt.Sprintf("%s cut off at %d of %d", path, at, used)
			return os.Truncate(path, int64(at))
		}
		bit := dice.IntN(8)
		what = fmt.Sprintf("%s: bit %d of byte %d of %d flipped", path, bit, at, used)
		data[at] ^= 1 << bit
		return os.WriteFile(path, data, 0o600)
	})
	return what, err
}

func tail(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-12):], "\n")
}
