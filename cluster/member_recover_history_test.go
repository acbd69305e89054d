package cluster

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"holdfast/fsm"
)

// A survivor may lack the last logins and logouts, so the history of sessions names the recovery as a possible cause.
func TestRecoveryIsInTheHistory(t *testing.T) { synctest.Test(t, testRecoveryIsInTheHistory) }

func testRecoveryIsInTheHistory(t *testing.T) {
	c := newSite(t).onSystemDisk().form(3, nil)
	c.runs(fsm.LatestVersion)
	c.write(0, "POLICY SET s: USER @text")
	c.read(0, "GET s:1")
	for i := range c.nodes {
		c.stop(i)
	}
	config := c.config(0)
	r, err := openRemains(&config)
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Recover(func() error { return nil })
	r.Close()
	if err != nil {
		t.Fatal(err)
	}
	r, err = openRemains(&config)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	replies, _ := r.machine.Read(r.machine.Clock(), 1, []fsm.Call{{Args: bytes.Fields([]byte("SESSION HISTORY ann"))}})
	if !strings.Contains(string(replies[0]), "restore") {
		t.Errorf("the history has %q", replies[0])
	}
}
