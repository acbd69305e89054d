package main

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/internal/drill"
	"holdfast/test/kit/harness"
)

func newSettings(o *options, binary string) drill.Settings {
	var s drill.Settings
	s.Add("Command", "scripts/drill %s", strings.Join(os.Args[1:], " "))
	s.Add("Began", "%s", time.Now().Format("2006-01-02 15:04 MST"))
	s.Add("Holdfast", "%s, %s/%s", output(binary, "version"), runtime.GOOS, runtime.GOARCH)
	flags := os.Getenv("HOLDFAST_FLAGS")
	s.AddFlags(strings.Fields(flags))
	help := output(binary, "serve", "--help")
	for _, flag := range []struct{ name, what string }{
		{"election-timeout", "Election timeout"}, {"commit-timeout", "Commit timeout"},
	} {
		if value := defaultOf(flag.name, help); value != "" && !strings.Contains(flags, "--"+flag.name) {
			s.Add(flag.what, "%s", value)
		}
	}
	s.Add("Clients", "%s, %s", o.crowd(), o.pace())
	s.Add("Seed", "%d; the same command with this seed makes the same faults in the same order", o.seed)
	s.Add("Machine", "%s; nodes and clients share it", harness.Machine())
	var system unix.Utsname
	if unix.Uname(&system) == nil {
		s.Add("Kernel", "Linux %s", unix.ByteSliceToString(system.Release[:]))
	}
	return s
}

// addNetwork adds how the nodes were connected.
func addNetwork(s *drill.Settings, own bool) {
	if own {
		s.Add("Network", "a network namespace for each node, cables to a bridge")
	} else {
		s.Add("Network", "loopback")
	}
}

// defaultOf finds the default of a flag in the text of a node's --help.
func defaultOf(flag, help string) string {
	found := regexp.MustCompile(`--` + flag + `=(\S+)`).FindStringSubmatch(help)
	if found == nil {
		return ""
	}
	return found[1]
}

// output returns the first line that a program prints, or all of it for --help.
func output(program string, args ...string) string {
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // without HOLDFAST_BIN: the node would take it for a setting
	out, err := cmd.CombinedOutput()
	if err != nil {
		return err.Error()
	}
	text := strings.TrimSpace(string(out))
	if args[len(args)-1] == "--help" {
		return text
	}
	line, _, _ := strings.Cut(text, "\n")
	return line
}
