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

// Memory returns the memory that this process can use: the least of the machine's, its cgroups' limits and GOMEMLIMIT. It
// has to be called before LimitHeap.
func Memory() cluster.Memory { return memoryOf("/", debug.SetMemoryLimit(-1)) }

func memoryOf(root string, goLimit int64) cluster.Memory {
	name, _ := os.Hostname()
	boot, _ := os.ReadFile(filepath.Join(root, "proc/sys/kernel/random/boot_id")) // the same in all containers
	machine := cmp.Or(strings.TrimSpace(string(boot)), name)
	memory := cluster.Memory{Bytes: int64(resp.TotalMemory()), Host: machine}
	for _, limit := range cgroupLimits(root) {
		if limit.bytes <= memory.Bytes {
			memory = cluster.Memory{Bytes: limit.bytes, Host: fmt.Sprint(machine, "/", limit.group)}
		}
	}
	if 0 < goLimit && goLimit < memory.Bytes {
		memory = cluster.Memory{Bytes: goLimit, Host: machine + "/" + rand.Text()} // shared with no other node
	}
	return memory
}

// cgroupLimit is a limit for all processes in a cgroup, and in those below it.
type cgroupLimit struct {
	bytes int64
	group string // tells the cgroups of a machine apart
}

// cgroupLimits returns the limits that hold for this process, from the innermost cgroup to the
// outermost. A container may see its own cgroup as the outermost one, while /proc has the whole path.
// So some directories of the path may not exist.
func cgroupLimits(root string) (limits []cgroupLimit) {
	data, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(data)) { // id:controllers:path
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		var mount string
		var files []string
		switch {
		case fields[1] == "":
			mount, files = "sys/fs/cgroup", []string{"memory.max", "memory.high"} // version 2; above high the kernel throttles
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"} // version 1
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
				limits = slices.Insert(limits, 0, limit) // first, so that a visible cgroup with the same limit wins
			}
			if path == "/" {
				break
			}
		}
	}
	return limits
}

// readLimit returns false if a cgroup has no limit.
func readLimit(dir, file string) (cgroupLimit, bool) {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return cgroupLimit{}, false
	}
	bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil { // "max"
		return cgroupLimit{}, false
	}
	info, err := os.Stat(dir)
	if err != nil {
		return cgroupLimit{}, false
	}
	return cgroupLimit{bytes, fmt.Sprint(info.Sys().(*syscall.Stat_t).Ino)}, true
}

// inheritedLimit returns the least limit of a version 1 cgroup and its parents, which a container cannot see. Nothing
// identifies such a parent, so the nodes of a machine that inherit the same amount are taken to share it.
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
