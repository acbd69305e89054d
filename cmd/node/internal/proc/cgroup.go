package proc

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/tick"
	"holdfast/resp"
)

// These describe the process, and never change.
var (
	goMemoryLimit = debug.SetMemoryLimit(-1) // GOMEMLIMIT, from before GCTuner has replaced it
	processName   = rand.Text()
)

// Memory returns the memory that this process can use: the least of the machine's memory, the limits of its cgroups,
// and GOMEMLIMIT. It leaves out a limit that it cannot read.
func Memory() cluster.Memory {
	memory, _ := memoryOf("/", goMemoryLimit)
	return memory
}

// memoryInterval is how often FollowMemory reads the limits, whose files report no changes.
const memoryInterval = 2 * time.Second

// FollowMemory calls changed whenever Memory differs from what it was, which is known at first. It ignores known.Keys. It never
// returns, so run it in a goroutine.
func FollowMemory(known cluster.Memory, log *slog.Logger, changed func(cluster.Memory)) {
	for {
		<-tick.Next(memoryInterval)
		now, err := memoryOf("/", goMemoryLimit)
		now.Keys = known.Keys
		if err != nil || now == known { // a limit that is unreadable for a moment, as without file descriptors, has not been lifted
			continue
		}
		log.Info("memory limit changed", "bytes", now.Bytes, "before", known.Bytes)
		known = now
		changed(now)
	}
}

// memoryOf is Memory for a file system's root and a value of GOMEMLIMIT. The error says that the result may lack a limit.
func memoryOf(root string, goLimit int64) (cluster.Memory, error) {
	files := &systemFiles{root: root}
	name, _ := os.Hostname()
	// The boot id identifies the machine, and is the same in all its containers.
	machine := cmp.Or(files.read("proc/sys/kernel/random/boot_id"), name)
	memory := cluster.Memory{Bytes: int64(resp.TotalMemory()), Host: machine}
	for _, limit := range files.cgroupLimits() {
		if limit.bytes <= memory.Bytes {
			memory = cluster.Memory{Bytes: limit.bytes, Host: fmt.Sprint(machine, "/", limit.group)}
		}
	}
	if 0 < goLimit && goLimit < memory.Bytes {
		// Host is random, because no other node shares this process's GOMEMLIMIT.
		memory = cluster.Memory{Bytes: goLimit, Host: machine + "/" + processName}
	}
	return memory, files.err
}

// systemFiles reads the kernel's files, and remembers whether that has failed for a passing reason.
type systemFiles struct {
	root string
	err  error
}

// read returns the trimmed content of a file, or "" if it cannot be read.
func (f *systemFiles) read(path ...string) string {
	data, err := os.ReadFile(filepath.Join(f.root, filepath.Join(path...)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		f.err = err
	}
	return strings.TrimSpace(string(data))
}

// cgroupLimit is a memory limit that all processes in a cgroup and its descendants share.
type cgroupLimit struct {
	bytes int64
	group string // distinguishes the cgroup from others on the same machine
}

// cgroupLimits returns the memory limits that apply to this process: first those from inheritedLimit, then those of the
// visible cgroups, from the innermost to the outermost. Missing directories are
// skipped, because a container may see its own cgroup as the outermost one while /proc shows the whole path.
func (f *systemFiles) cgroupLimits() (limits []cgroupLimit) {
	for line := range strings.Lines(f.read("proc/self/cgroup")) { // each line is id:controllers:path
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		var mount string
		var files []string
		switch {
		case fields[1] == "":
			// cgroup v2; above memory.high the kernel throttles the process
			mount, files = "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"} // cgroup v1
		default:
			continue
		}
		inherits := fields[1] != "" // only v1 tells the inherited limit, and that of the innermost cgroup covers all others
		for path := filepath.Join("/", fields[2]); ; path = filepath.Dir(path) {
			dir := filepath.Join(mount, path)
			for _, file := range files {
				if limit, ok := f.readLimit(dir, file); ok {
					limits = append(limits, limit)
				}
			}
			if inherits {
				if limit, ok := f.inheritedLimit(dir); ok {
					// Put the inherited limit first, so that memoryOf prefers a visible cgroup that has the same limit.
					limits, inherits = slices.Insert(limits, 0, limit), false
				}
			}
			if path == "/" {
				break
			}
		}
	}
	return limits
}

// readLimit reads a memory limit from a file in the cgroup directory dir. It returns false if the file is missing or
// sets no limit.
func (f *systemFiles) readLimit(dir, file string) (cgroupLimit, bool) {
	bytes, err := strconv.ParseInt(f.read(dir, file), 10, 64)
	if err != nil { // the file is missing, or says "max", which means no limit
		return cgroupLimit{}, false
	}
	info, err := os.Stat(filepath.Join(f.root, dir))
	if err != nil {
		return cgroupLimit{}, false
	}
	return cgroupLimit{bytes, fmt.Sprint(info.Sys().(*syscall.Stat_t).Ino)}, true
}

// inheritedLimit returns the lowest memory limit among the v1 cgroup at dir and its ancestors, including ancestors that
// a container cannot see. Nothing identifies such an ancestor, so nodes on one machine that inherit the same amount are
// assumed to share the limit.
func (f *systemFiles) inheritedLimit(dir string) (cgroupLimit, bool) {
	for line := range strings.Lines(f.read(dir, "memory.stat")) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "hierarchical_memory_limit "); ok {
			bytes, err := strconv.ParseInt(text, 10, 64)
			return cgroupLimit{bytes, "inherited" + text}, err == nil
		}
	}
	return cgroupLimit{}, false
}
