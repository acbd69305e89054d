package harness

import (
	"fmt"
	"os"
	"regexp"
	"runtime"

	"golang.org/x/sys/unix"
)

// Machine describes the processors and the memory.
func Machine() string {
	cpu := "CPU unknown"
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		if found := regexp.MustCompile(`(?m)^model name\s*: (.+)$`).FindSubmatch(info); found != nil {
			cpu = string(found[1])
		}
	}
	text := fmt.Sprintf("%d × %s", runtime.NumCPU(), cpu)
	var memory unix.Sysinfo_t
	if unix.Sysinfo(&memory) == nil {
		text += fmt.Sprintf(", %.0f GiB", float64(memory.Totalram)*float64(memory.Unit)/(1<<30))
	}
	return text
}
