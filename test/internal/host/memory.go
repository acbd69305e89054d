package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// MemoryGroup is a memory cgroup. The memory of a container is limited by one.
type MemoryGroup struct {
	Dir    string
	limit  string // file with the most bytes
	events string // file with the line "oom_kill 0"
}

// hierarchies is where groups can be: version 1 of cgroups, then version 2.
var hierarchies = []MemoryGroup{
	{"/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.oom_control"},
	{"/sys/fs/cgroup", "memory.max", "memory.events"},
}

// NewMemoryGroup makes a group whose processes may use so many bytes together. It needs root.
func NewMemoryGroup(bytes int64) (*MemoryGroup, error) {
	var all error
	for _, g := range hierarchies {
		dir, err := os.MkdirTemp(g.Dir, "holdfast-test-")
		if err == nil {
			g.Dir = dir
			if err = g.SetLimit(bytes); err == nil {
				return &g, nil
			}
			err = errors.Join(err, os.Remove(dir))
		}
		all = errors.Join(all, err)
	}
	return nil, fmt.Errorf("make a memory cgroup: %w", all)
}

// SetLimit changes how many bytes the processes may use together.
func (g *MemoryGroup) SetLimit(bytes int64) error {
	file, err := os.OpenFile(filepath.Join(g.Dir, g.limit), os.O_WRONLY, 0) // the file exists if this is a memory cgroup
	if err != nil {
		return err
	}
	_, err = file.WriteString(strconv.FormatInt(bytes, 10))
	return errors.Join(err, file.Close())
}

// Killed returns how many processes of the group the kernel has ended because memory was full.
func (g *MemoryGroup) Killed() (int, error) {
	events, err := os.ReadFile(filepath.Join(g.Dir, g.events))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(events)) {
		if count, ok := strings.CutPrefix(line, "oom_kill "); ok {
			return strconv.Atoi(strings.TrimSpace(count))
		}
	}
	return 0, fmt.Errorf("%s of %s has no oom_kill", g.events, g.Dir)
}

// Close removes the group. Its processes have to end within seconds.
func (g *MemoryGroup) Close() error {
	err := os.Remove(g.Dir)
	for deadline := time.Now().Add(10 * time.Second); errors.Is(err, unix.EBUSY) && time.Now().Before(deadline); err = os.Remove(g.Dir) {
		time.Sleep(10 * time.Millisecond)
	}
	return err
}

// Wrap writes a script into dir that joins the group and then becomes the given program, and returns its path. The group
// is thus charged for all that the program allocates.
func (g *MemoryGroup) Wrap(program, dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	path := filepath.Join(dir, "in-"+filepath.Base(g.Dir))
	script := fmt.Sprintf("#!/bin/sh\necho $$ > '%s/cgroup.procs' && exec '%s' \"$@\"\n", g.Dir, program)
	return path, os.WriteFile(path, []byte(script), 0o700)
}
