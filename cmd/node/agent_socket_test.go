package main

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"holdfast/cmd/node/internal/cli"
)

func TestSocketSettings(t *testing.T) {
	for line, want := range map[string]string{
		"--unix-socket=s": "",
		"--unix-socket=s --listen=NONE --unix-socket-group=7":                        "gid=7,mode=660",
		"--unix-socket=s --listen=none --unix-socket-mode=0600":                      "gid=-1,mode=600",
		"--unix-socket=s --unix-socket-group=7":                                      "gid=7,mode=660",
		"--unix-socket=s --listen=none --unix-socket-group=7 --unix-socket-mode=666": "warning",
		"--unix-socket=s --listen=none --unix-socket-group=7 --unix-socket-mode=640": "warning",
		"--listen=none":          "error",
		"--unix-socket-group=7":  "error",
		"--unix-socket-mode=660": "error",
		"--unix-socket=s --unix-socket-group=no-such-group":               "error",
		"--unix-socket=s --unix-socket-mode=432":                          "error",
		"--unix-socket=s --unix-socket-mode=2660":                         "error",
		"--unix-socket=s --unix-socket-mode=rw":                           "error",
		"--unix-socket=s --listen=none --cluster-mode=emulated":           "error",
		"--unix-socket=s --listen=none --sentinel-listen=127.0.0.1:26379": "error",
	} {
		c, _, err := readCommandLine(strings.Fields("agent --nodes=db1 " + line))
		must(t, err)
		var log strings.Builder
		setup, err := c.Agent.setUp(slog.New(slog.NewTextHandler(&log, nil)))
		got := setup.resp.SocketAccess
		if err != nil {
			got = "error"
		} else if log.Len() > 0 {
			got = "warning"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q (%v %s)", line, got, want, err, &log)
		}
	}
}

func TestImageDoesNotReopenThePort(t *testing.T) {
	t.Setenv(cli.ImageListen, ":6379")
	c, _, err := readCommandLine([]string{"agent", "--config", tempFile(t, "nodes db1\nlisten none\nprotected-mode no")})
	if err != nil || c.Agent.tcpAddress() != "" {
		t.Errorf("the agent listens at %q: %v", c.Agent.Listen, err)
	}
}

func TestSocketRefusesUntilItHasItsMode(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket has to be short
	file, err := bindUnix("socket")
	must(t, err)
	defer file.Close()
	if _, err := net.Dial("unix", "socket"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("before the mode is set: %v", err)
	}
	l, err := listenBound(file, socketAccess{gid: os.Getegid(), mode: 0o660})
	must(t, err)
	if info, err := os.Stat("socket"); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("got %v, %v", info, err)
	}
	l.Close()
	if _, err := os.Stat("socket"); err == nil {
		t.Error("the closed socket's file remains")
	}
}
