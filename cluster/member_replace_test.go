package cluster

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/member"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

func TestAbsentNonVoterIsRemoved(t *testing.T) { synctest.Test(t, testAbsentNonVoterIsRemoved) }

func testAbsentNonVoterIsRemoved(t *testing.T) {
	n := newCluster(t, 1, nil).nodes[0]
	if err := n.raft().AddNonvoter("gone", memberAddress("127.0.0.1:1", "d"), 0, configTimeout).Error(); err != nil {
		t.Fatal(err)
	}
	for _, absent := range []time.Duration{member.RemoveAfter / 2, member.RemoveAfter} {
		n.removeAbsent(n.members(), member.Absences{"gone": time.Now().Add(-absent)})
		if _, isMember := n.member("gone"); isMember != (absent < member.RemoveAfter) {
			t.Errorf("absent for %v: a member: %v", absent, isMember)
		}
	}
}

func TestSharedName(t *testing.T) {
	const name = "service:16379"
	newNode := func(config Config) *formation {
		n := &Node{config: config, log: slog.New(slog.DiscardHandler)}
		n.formation = &formation{n: n}
		return n.formation
	}
	advertises := func(f *formation, want, when string) {
		t.Helper()
		if got, _ := f.addresses(); got != want {
			t.Errorf("%s: advertises %q, want %q", when, got, want)
		}
	}
	f := newNode(Config{Join: []string{name}, BootstrapExpect: 3})
	f.noteName(name, true, true)
	advertises(f, "", "one name for three nodes")

	for when, then := range map[string][2]bool{"the name has a second address": {true, false}, "the name leads to another node": {false, true}} {
		f = newNode(Config{Join: []string{name}, BootstrapExpect: 1})
		f.noteName(name, true, true)
		advertises(f, name, "before "+when)
		f.noteName(name, then[0], then[1])
		f.noteName(name, true, true)
		advertises(f, "", when)
	}

	f = newNode(Config{Advertise: name})
	f.noteAddressOf(hello{NodeID: "other", Bus: name})
	advertises(f, "", "another node has the same --advertise")
}

func TestStartRefusesNewerEntry(t *testing.T) { synctest.Test(t, testStartRefusesNewerEntry) }

func testStartRefusesNewerEntry(t *testing.T) {
	c := newCluster(t, 1, nil)
	config, clusterID := c.config(0), c.nodes[0].clusterID()
	c.stop(0)
	health := &storage.Health{Latency: func(string, time.Time) {}, Fatal: func(err error) { t.Error(err) }}
	disk, err := storage.Open(config.storage(), clusterID, false, health)
	if err != nil {
		t.Fatal(err)
	}
	term, last, _ := disk.Position()
	newer := fsm.AppendCheck(nil, 1)
	newer[0] = byte(fsm.LatestVersion + 1)
	if err := errors.Join(disk.Log.StoreLog(&raft.Log{Index: last + 1, Term: term, Data: newer}), disk.Close()); err != nil {
		t.Fatal(err)
	}
	n, err := Open(context.Background(), config)
	if !errors.Is(err, fsm.ErrUnsupported) {
		t.Errorf("the start gives %v, want %v", err, fsm.ErrUnsupported)
	}
	if n != nil {
		n.Close()
	}
}
