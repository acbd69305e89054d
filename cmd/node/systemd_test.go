package main

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/cmd/node/internal/systemd"
)

func TestNotifyReady(t *testing.T) {
	dir, err := os.MkdirTemp("", "") // the path of a socket has to be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "notify")
	manager, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv(systemd.NotifySocket, path)
	if err := systemd.Ready(); err != nil {
		t.Fatal(err)
	}
	manager.SetDeadline(time.Now().Add(time.Minute))
	message := make([]byte, 64)
	if n, _, err := manager.ReadFrom(message); string(message[:max(n, 0)]) != "READY=1" {
		t.Errorf("got %q, %v", message, err)
	}
}

func TestExitStatus(t *testing.T) {
	other := errors.New("address in use")
	for _, test := range []struct {
		socket string
		err    error
		want   int
	}{{"", configError{other}, 1}, {"@manager", configError{other}, 78}, {"@manager", other, 1}} {
		t.Setenv(systemd.NotifySocket, test.socket)
		if got := exitStatus(test.err); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
