package main

import (
	"os"
	"sync/atomic"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/cmd/node/sidecar"
)

// frontCheck finds what keeps an agent from serving its applications although its nodes would serve it.
type frontCheck struct {
	link         *sidecar.Link
	relay        atomic.Pointer[migrate.Relay] // nil without --migrate-from
	isSocketGone atomic.Bool
}

// unready is the function for agent.Config.Unready.
func (f *frontCheck) unready() *agent.Unready {
	server := f.link.Server()
	switch {
	case f.isSocketGone.Load():
		return &agent.Unready{Trouble: status.SocketGone, Text: "the file of the agent's Unix socket was deleted or replaced; restart the agent"}
	case server == nil:
	case server.CannotAccept():
		return &agent.Unready{Trouble: status.NoDescriptors, Text: "the agent cannot accept connections; it may have no file descriptors left"}
	case server.IsPausedLong():
		return &agent.Unready{Trouble: status.Paused, Text: "CLIENT PAUSE holds back the agent's clients"}
	}
	if relay := f.relay.Load(); relay != nil {
		if err := relay.Ready(); err != nil {
			return &agent.Unready{Trouble: status.SourceFails, Text: outbox.Cause(err)}
		}
	}
	return nil
}

// watchSocket notices when the file at which the agent has just begun to listen is no longer at its path. A listener
// learns nothing of that, but no client can connect to it anymore. If the file system hangs, only the watch blocks.
func (f *frontCheck) watchSocket(path string) {
	own, err := os.Stat(path)
	if err != nil {
		f.isSocketGone.Store(true)
		return
	}
	go func() {
		for range time.Tick(time.Second) {
			found, err := os.Stat(path)
			f.isSocketGone.Store(err != nil || !os.SameFile(own, found))
		}
	}()
}
