package local

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// entry is a process's row in the operating system's process table. The zero value means that there is no such process.
type entry struct {
	state       byte
	commandLine string
}

const (
	stopped = 'T'
	zombie  = 'Z'

	longestExec = 2 * time.Second
)

// inspect returns the process table entry for pid, or the zero entry for a missing or zombie process. A process has no
// command line during an exec, and a node re-executes itself at startup, so inspect waits up to longestExec for one.
func inspect(pid int) entry {
	lookUp := askPS
	if _, err := os.Stat("/proc/self/stat"); err == nil { // prefer /proc, because minimal Linux systems have no ps
		lookUp = readProc
	}
	deadline := time.Now().Add(longestExec)
	for {
		e := lookUp(pid)
		if e.state == 0 || e.state == zombie || time.Now().After(deadline) {
			return entry{}
		}
		if e.commandLine != "" {
			return e
		}
		time.Sleep(time.Millisecond)
	}
}

func readProc(pid int) entry {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	afterName := bytes.TrimSpace(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(afterName) == 0 {
		return entry{}
	}
	args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return entry{afterName[0], strings.ReplaceAll(string(args), "\x00", " ")}
}

// askPS looks a process up with ps, using only options that exist on Linux, macOS and FreeBSD.
func askPS(pid int) entry {
	ps := exec.Command("ps", "-ww", "-o", "state=", "-o", "args=", "-p", strconv.Itoa(pid))
	ps.Env = append(inherited(harmless), "LC_ALL=en_US.UTF-8") // in an ASCII locale, ps would escape a path's non-ASCII letters
	out, _ := ps.Output()
	state, line, found := strings.Cut(strings.TrimSpace(string(out)), " ")
	if !found {
		return entry{}
	}
	line = strings.TrimSpace(line)
	if strings.ContainsAny(line[:1], "[(") { // ps shows only a bracketed name when the process has no command line
		line = ""
	}
	return entry{state[0], line}
}
