package proc

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"holdfast/resp"
)

func TestHostMemory(t *testing.T) {
	machine := int64(resp.TotalMemory())
	for _, test := range []struct {
		name  string
		files map[string]string
		bytes int64
		limit string // the cgroup with the limit; "" for the machine
	}{
		{"no cgroups", nil, machine, ""},
		{"version 2, no limit", map[string]string{"proc/self/cgroup": "0::/user\n", "sys/fs/cgroup/user/memory.max": "max\n"}, machine, ""},
		{"version 2, container", map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "50000000\n"}, 50000000, "sys/fs/cgroup"},
		{"version 2, the limit of a slice", map[string]string{
			"proc/self/cgroup": "0::/db.slice/a.service\n",
			"sys/fs/cgroup/db.slice/a.service/memory.max": "60000000\n",
			"sys/fs/cgroup/db.slice/memory.max":           "50000000\n",
			"sys/fs/cgroup/db.slice/b.service/memory.max": "10000000\n",
		}, 50000000, "sys/fs/cgroup/db.slice"},
		{"version 1, no limit", map[string]string{
			"proc/self/cgroup": "5:cpu:/\n4:memory:/a\n0::/\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes": "9223372036854771712\n",
		}, machine, ""},
		{"version 1, container that sees only itself", map[string]string{
			"proc/self/cgroup": "9:hugetlb,memory:/docker/1234\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "50000000\n",
		}, 50000000, "sys/fs/cgroup/memory"},
		{"version 2, memory.high", map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "60000000\n", "sys/fs/cgroup/a/memory.high": "50000000\n",
		}, 50000000, "sys/fs/cgroup/a"},
		{"version 1, a parent that the container cannot see", map[string]string{
			"proc/self/cgroup": "9:memory:/pod/1234\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 1\nhierarchical_memory_limit 50000000\n",
		}, 50000000, "inherited"},
		{"version 1, its own limit is the least", map[string]string{
			"proc/self/cgroup": "9:memory:/pod/1234\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "50000000\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 1\nhierarchical_memory_limit 50000000\n",
		}, 50000000, "sys/fs/cgroup/memory"},
	} {
		root := t.TempDir()
		files := map[string]string{"proc/sys/kernel/random/boot_id": "boot\n"}
		for name, text := range test.files {
			files[name] = text
		}
		for name, text := range files {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		host := "boot"
		if test.limit == "inherited" {
			host = fmt.Sprint("boot/inherited", test.bytes)
		} else if test.limit != "" {
			info, err := os.Stat(filepath.Join(root, test.limit))
			if err != nil {
				t.Fatal(err)
			}
			host = fmt.Sprint("boot/", info.Sys().(*syscall.Stat_t).Ino)
		}
		if got, err := memoryOf(root, math.MaxInt64); err != nil || got.Bytes != test.bytes || got.Host != host {
			t.Errorf("%s: %+v, want %d bytes of %s", test.name, got, test.bytes, host)
		}
	}
}

// GOMEMLIMIT is a limit of one process, however many nodes the machine has.
func TestGoMemoryLimit(t *testing.T) {
	root := t.TempDir()
	machine, _ := memoryOf(root, math.MaxInt64)
	a, _ := memoryOf(root, 128<<20)
	again, _ := memoryOf(root, 128<<20)
	if a.Bytes != 128<<20 || a.Host != machine.Host+"/"+processName || again != a {
		t.Errorf("got %+v and then %+v, want 128 MiB of this process", a, again)
	}
}

// A limit that cannot be read at the moment must not pass for a lifted one.
func TestUnreadableLimit(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "proc/self/cgroup"), 0o700); err != nil { // reading a directory fails
		t.Fatal(err)
	}
	if got, err := memoryOf(root, math.MaxInt64); err == nil {
		t.Errorf("got %+v without an error", got)
	}
}
