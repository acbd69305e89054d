package cluster

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

// When a cluster forms, changes its leader and stops as it should, raft logs no error. No line has two
// fields of one name: programs that read JSON keep only one of them.
func TestLogOfHealthyCluster(t *testing.T) { synctest.Test(t, testLogOfHealthyCluster) }

func testLogOfHealthyCluster(t *testing.T) {
	var log logged
	c := newCluster(t, 3, func(config *Config) { config.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	c.stop(c.leader())
	c.ready()
	for i := range c.nodes {
		c.stop(i)
	}
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, `level=ERROR msg="raft: `) || strings.Count(line, " node=") > 1 {
			t.Error(line)
		}
	}
}
