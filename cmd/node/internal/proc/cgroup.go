package proc

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"holdfast/cluster"
	"holdfast/resp"
)

// Memory returns the memory that this process can use: the least of the machine's memory, the limits of its cgroups,
// and GOMEMLIMIT. Call it before LimitHeap, whose limit it would mistake for GOMEMLIMIT.
func Memory() cluster.Memory { return memoryOf("/", debug.SetMemoryLimit(-1)) }

func memoryOf(root string, goLimit int64) cluster.Memory {
	name, _ := os.Hostname()
	// The boot id identifies the machine, and is the same in all its containers.
	boot, _ := os.ReadFile(filepath.Join(root, "proc/sys/kernel/random/boot_id"))
	machine := cmp.Or(strings.TrimSpace(string(boot)), name)
	memory := cluster.Memory{Bytes: int64(resp.TotalMemory()), Host: machine}
	for _, limit := range cgroupLimits(root) {
		if limit.bytes <= memory.Bytes {
			memory = cluster.Memory{Bytes: limit.bytes, Host: fmt.Sprint(machine, "/", limit.group)}
		}
	}
	if 0 < goLimit && goLimit < memory.Bytes {
		// Host is random, because no other node shares this process's GOMEMLIMIT.
		memory = cluster.Memory{Bytes: goLimit, Host: machine + "/" + rand.Text()}
	}
	return memory
}

// cgroupLimit is a memory limit that all processes in a cgroup and its descendants share.
type cgroupLimit struct {
	bytes int64
	group string // distinguishes the cgroup from others on the same machine
}

// cgroupLimits returns the memory limits that apply to this process: first those from inheritedLimit, then those of the
// visible cgroups, from the innermost to the outermost. root is the file system's root. Missing directories are
// skipped, because a container may see its own cgroup as the outermost one while /proc shows the whole path.
func cgroupLimits(root string) (limits []cgroupLimit) {
	data, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(data)) { // each line is id:controllers:path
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
		for path := filepath.Join("/", fields[2]); ; path = filepath.Dir(path) {
			dir := filepath.Join(root, mount, path)
			for _, file := range files {
				if limit, ok := readLimit(dir, file); ok {
					limits = append(limits, limit)
				}
			}
			if limit, ok := inheritedLimit(dir); ok {
				// Put the inherited limit first, so that memoryOf prefers a visible cgroup that has the same limit.
				limits = slices.Insert(limits, 0, limit)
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
func readLimit(dir, file string) (cgroupLimit, bool) {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return cgroupLimit{}, false
	}
	bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil { // the cgroup's limit file says "max", which means no limit
		return cgroupLimit{}, false
	}
	info, err := os.Stat(dir)
	if err != nil {
		return cgroupLimit{}, false
	}
	return cgroupLimit{bytes, fmt.Sprint(info.Sys().(*syscall.Stat_t).Ino)}, true
}

// inheritedLimit returns the lowest memory limit among the v1 cgroup at dir and its ancestors, including ancestors that
// a container cannot see. Nothing identifies such an ancestor, so nodes on one machine that inherit the same amount are
// assumed to share the limit.
func inheritedLimit(dir string) (cgroupLimit, bool) {
	stat, _ := os.ReadFile(filepath.Join(dir, "memory.stat"))
	for line := range strings.Lines(string(stat)) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "hierarchical_memory_limit "); ok {
			bytes, err := strconv.ParseInt(text, 10, 64)
			return cgroupLimit{bytes, "inherited" + text}, err == nil
		}
	}
	return cgroupLimit{}, false
}
