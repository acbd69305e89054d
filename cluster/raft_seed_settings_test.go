package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// restoring is a site of three nodes that may restore. The seed says with which setting it was loaded.
type restoring struct {
	*testCluster
	choices map[string]string // by node id: "" for no restore
	loading func()            // may be nil
}

func newRestoring(t *testing.T) *restoring {
	r := &restoring{testCluster: newSite(t), choices: map[string]string{}}
	r.nodes, r.alter = make([]*Node, 3), r.configure
	for range r.nodes {
		r.bus = append(r.bus, r.newAddress())
	}
	t.Cleanup(func() {
		for i := range r.nodes {
			r.stop(i)
		}
	})
	return r
}

func (r *restoring) configure(config *Config) {
	choice, loading := r.choices[config.ID], r.loading
	config.SeedSettings = map[string]string{"choice": choice}
	config.SeedSettingsOf = func(m *fsm.Machine) map[string]string {
		note, _ := m.Setting(fsm.RestoreNoteSetting)
		return map[string]string{"choice": note}
	}
	if choice == "" {
		return
	}
	config.Seed = func(context.Context) (*fsm.Machine, error) {
		if loading != nil {
			loading()
		}
		m, err := seedOf("SET k " + choice)
		m.Detach(choice)
		return m, err
	}
}

// restart starts nodes with a setting.
func (r *restoring) restart(choice string, nodes ...int) {
	for _, i := range nodes {
		r.stop(i)
		r.choices[fmt.Sprint("n", i+1)] = choice
		r.start(i)
	}
}

// wantBlocked checks that no cluster forms, and that some nodes say why.
func (r *restoring) wantBlocked(why string, nodes ...int) {
	r.t.Helper()
	time.Sleep(5 * time.Second)
	for i, n := range r.nodes {
		if n != nil && n.replica.Formed() {
			r.t.Fatalf("n%d is in a cluster that has formed", i+1)
		}
	}
	for _, i := range nodes {
		if err := r.nodes[i].Ready(); !strings.Contains(fmt.Sprint(err), why) {
			r.t.Errorf("n%d says %q, want %q", i+1, err, why)
		}
	}
}

func (r *restoring) wantRestored(choice string) {
	r.t.Helper()
	r.ready()
	if got := r.read(2, "GET k"); !strings.Contains(got, choice) {
		r.t.Errorf("the cluster has the seed %q, want %q", got, choice)
	}
}

// interrupted returns a site where n1 has bootstrapped a cluster and admitted some of the others, and the rest are down. Until they
// are restarted, the members wait for a fourth node, which has promised to follow and has then gone.
func interrupted(t *testing.T, choice string, admitted int) *restoring {
	r := newRestoring(t)
	r.bus = append(r.bus, r.newAddress())
	r.nodes = append(r.nodes, nil)
	r.restart(choice, 0, 1, 2, 3)
	for r.nodes[0].dir.ClusterID() == "" {
		time.Sleep(time.Millisecond)
	}
	for i := 3; i > admitted; i-- {
		r.stop(i)
	}
	r.bus = r.bus[:3]
	r.eventually(func() error {
		if voters, _ := r.nodes[0].group.OtherVoters(); r.nodes[0].group.Raft() == nil || len(voters) < admitted {
			return fmt.Errorf("the other voters are %v", voters)
		}
		return nil
	})
	return r
}

func TestNodesThatDisagreeAboutTheSeedFormNoCluster(t *testing.T) {
	for odd := range 3 {
		for _, choice := range []string{"other", ""} {
			inBubble(t, fmt.Sprintf("n%d has %q", odd+1, choice), func(t *testing.T) {
				r := newRestoring(t)
				r.restart("right", (odd+1)%3, (odd+2)%3)
				r.restart(choice, odd)
				r.wantBlocked(fmt.Sprintf("n%d has %s", odd+1, cmp.Or(choice, "none")), 0, 1, 2)
				r.restart("right", odd) // no node has stored anything
				r.wantRestored("right")
			})
		}
	}
}

func TestDissenterCountsAlthoughTheOthersAreEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRestoring(t)
		r.alter = func(config *Config) {
			r.configure(config)
			config.BootstrapExpect = 2
		}
		r.restart("other", 2)
		r.restart("right", 0, 1)
		r.wantBlocked("differ in --choice (n1 has right, n2 has right, n3 has other)", 0, 1, 2)
	})
}

func TestSettingChangesWhileTheSeedLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRestoring(t)
		began, loaded := make(chan struct{}), make(chan struct{})
		r.loading = func() {
			close(began)
			<-loaded
		}
		r.restart("right", 0, 1, 2)
		<-began
		r.restart("other", 1)
		close(loaded)
		r.wantBlocked("n2 has other", 0, 1, 2)
	})
}

func TestSettingChangesAfterTheSeedIsStored(t *testing.T) {
	for _, first := range []string{"right", ""} {
		inBubble(t, fmt.Sprintf("at the bootstrapper, which had %q", first), func(t *testing.T) {
			r := interrupted(t, first, 0)
			r.restart("other", 0, 1, 2)
			r.wantBlocked("begun with another --choice (n1 has other, the stored data has "+cmp.Or(first, "none"), 0, 1, 2)
		})
	}
	inBubble(t, "at a node that is not admitted yet", func(t *testing.T) {
		r := interrupted(t, "right", 1)
		r.restart("right", 0, 1)
		r.restart("other", 2)
		r.wantBlocked("n3 has other", 2)
		r.restart("right", 2)
		r.wantRestored("right")
	})
	inBubble(t, "at a member", func(t *testing.T) {
		r := interrupted(t, "right", 1)
		r.restart("other", 1)
		r.restart("right", 0, 2)
		r.wantBlocked("n2 has other", 0, 1, 2)
		r.restart("right", 1)
		r.wantRestored("right")
	})
	inBubble(t, "when all are admitted", func(t *testing.T) {
		r := interrupted(t, "right", 2)
		r.restart("other", 2)
		r.restart("right", 0, 1)
		r.wantBlocked("n3 has other", 0, 1, 2)
	})
}

// A node that has lost its disk must get in, whatever has become of the settings since the restore.
func TestFormedClusterIgnoresTheSeedSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRestoring(t)
		r.restart("right", 0, 1, 2)
		r.wantRestored("right")
		for i := range r.nodes {
			r.stop(i)
		}
		r.restart("", 0, 1, 2)
		config := r.newcomer("n4")
		r.choices["n4"] = "other"
		r.configure(&config)
		r.eventually(r.open(config).Ready)
		r.wantRestored("right")
	})
}
