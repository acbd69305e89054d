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

// entry is what the system knows of a process. It is zero if there is none.
type entry struct {
	state       byte
	commandLine string
}

const (
	stopped = 'T'
	zombie  = 'Z'

	longestExec = 2 * time.Second
)

// inspect looks a process up. During an exec, and a node makes a second one, there is no command line, so it waits for that.
func inspect(pid int) entry {
	lookUp := askPS
	if _, err := os.Stat("/proc/self/stat"); err == nil { // small Linux systems have no ps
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

// askPS keeps to the options that ps has on Linux, macOS and FreeBSD.
func askPS(pid int) entry {
	ps := exec.Command("ps", "-ww", "-o", "state=", "-o", "args=", "-p", strconv.Itoa(pid))
	ps.Env = append(inherited(harmless), "LC_ALL=en_US.UTF-8") // in an ASCII locale, ps escapes the other letters of a path
	out, _ := ps.Output()
	state, line, found := strings.Cut(strings.TrimSpace(string(out)), " ")
	if !found {
		return entry{}
	}
	line = strings.TrimSpace(line)
	if strings.ContainsAny(line[:1], "[(") { // only the name, for want of a command line
		line = ""
	}
	return entry{state[0], line}
}
