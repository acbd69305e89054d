package migrate

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// An operator runs every command that writes in bulk, in any order, with swapped addresses and interruptions, while the source restarts
// and fails over. No write that the authoritative side has acknowledged and still has may be lost, applied twice or undone. And if the
// source has lost sessions that the copy has, they stay there until the operator passes --discard.
//
// HOLDFAST_WITHOUT lists what to leave out, so that one fault does not hide another: scripts, failovers, imports.
func TestOperatorModel(t *testing.T) {
	first := harness.Seed(t)
	for seed := first; seed < first+uint64(need.Count(1, 8)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := newOperator(t, seed)
			for range need.Count(20, 80) {
				o.step()
			}
			o.finish()
		})
	}
}

type operator struct {
	*stage
	dice            *rand.Rand
	load            *workload
	master, replica *harness.Node
	waiting         []*command // in the background: stopped, or following
	survivors       []string   // sessions that only the copy has
	phases          map[string]int
	without         []string
}

func newOperator(t *testing.T, seed uint64) *operator {
	fastSync := []string{"--repl-diskless-sync-delay", "0"}
	s := newPlainStage(t, fastSync...)
	host, port, _ := net.SplitHostPort(s.redis.Addr)
	o := &operator{stage: s, dice: rand.New(rand.NewPCG(seed, 0)), master: s.redis, replica: suite.StartRedis(t, fastSync...), phases: map[string]int{}}
	suite.MustDo(t, o.replica, "REPLICAOF", host, port)
	agent := func(i int) *harness.Node { return suite.StartAgent(t, s.cluster, i, "--move-from", s.from[0]) } // the name that 0.1.0 knows too
	o.without = harness.Setting(t, "HOLDFAST_WITHOUT", nil, harness.ParseList)
	first := agent(1)
	o.load = startWorkload(s, seed, !slices.Contains(o.without, "scripts"), first, first, agent(2))
	o.load.progress(t)
	return o
}

func (o *operator) phase() string {
	words := strings.Fields(o.record() + " none none")
	return words[1]
}

func (o *operator) step() {
	phase := o.phase()
	o.phases[phase]++
	switch n := o.dice.IntN(100); {
	case n < 35: // what the manual says comes next
		next := map[string]string{"copied": "switch", "holding": "switch", "switched": "back", "returning": "back"}[phase]
		if next == "" {
			next = "start"
		}
		if next == "start" && o.master != o.redis { // a migration begins only at a master
			o.failOver()
		}
		o.disturb(o.subcommand(next, phase))
	case n < 60:
		names := []string{"check", "start", "start", "switch", "back", "abort", "status"}
		o.disturb(o.subcommand(names[o.dice.IntN(len(names))], phase))
	case n < 78:
		o.importKeys()
	case n < 86:
		o.restartSource(true)
	case n < 90:
		o.restartSource(false)
	case n < 95:
		o.failOver()
	default:
		o.resume()
	}
	o.load.progress(o.T)
	o.load.pause(o.check)
}

func (o *operator) run(args ...string) *command {
	o.Logf("holdfast %s", strings.Join(args, " "))
	return o.holdfast(args...)
}

func (o *operator) await(c *command) {
	lines := strings.Split(strings.TrimSpace(c.result()), "\n")
	o.Logf("    %v: %.200s", c.ProcessState, lines[len(lines)-1])
}

func (o *operator) subcommand(name, phase string) *command {
	from, to := o.from[0], o.clusterURL()
	args := []string{"migrate", name}
	switch n := o.dice.IntN(20); {
	case n == 0:
		from, to = to, from
	case n < 4 && name == "abort":
		from = ""
	case n < 4 && name == "start":
		args = append(args, "--follow")
	case n < 10 && name == "start" && o.survivors != nil:
		args, o.survivors = append(args, "--discard"), nil
	case n < 8 && (name == "back" || name == "start" && o.survivors == nil): // it overrides nothing that the model has
		args = append(args, "--discard")
	}
	if name == "start" && (phase == "none" || phase == "aborted") && len(o.waiting) == 0 { // an import may have filled the cluster
		o.cluster.Nodes[0].Do("FLUSHALL")
	}
	return o.run(append(args, "--from="+from, "--to", to)...)
}

// disturb lets a command run to its end, or interrupts it, stops it for some steps, or fails the source over under it.
func (o *operator) disturb(c *command) {
	if slices.Contains(c.Args, "--follow") {
		o.waiting = append(o.waiting, c)
		return
	}
	n := o.dice.IntN(10)
	if n < 4 {
		o.awaitMoment(c.Args[2])
	}
	switch n {
	case 0:
		c.Process.Kill()
	case 1:
		c.Process.Signal(os.Interrupt)
	case 2:
		o.Log("    stopped")
		c.Process.Signal(syscall.SIGSTOP)
		o.waiting = append(o.waiting, c)
		return
	case 3:
		o.failOver()
	}
	o.await(c)
}

// awaitMoment waits for a random time, or for the hold of a subcommand, which chance would seldom hit. The subcommand may be over by then.
func (o *operator) awaitMoment(name string) {
	limit := 100 * time.Millisecond
	if name == "back" { // it waits for the agents' next poll
		limit = 1200 * time.Millisecond
	}
	if o.dice.IntN(2) == 0 {
		time.Sleep(time.Duration(o.dice.Int64N(int64(limit)))) // wall time: any moment will do
		return
	}
	for since := time.Now(); time.Since(since) < limit; { // wall time: the same
		if strings.HasPrefix(o.phase(), "holding") {
			o.phases["interrupted in a hold"]++
			return
		}
	}
}

// resume lets the commands in the background go on, long after others have superseded them.
func (o *operator) resume() {
	for _, c := range o.waiting {
		o.Logf("resume %s", c.Args[2])
		c.Process.Signal(syscall.SIGCONT)
		if slices.Contains(c.Args, "--follow") {
			c.Process.Signal(os.Interrupt)
		}
		o.await(c)
	}
	o.waiting = nil
}

func (o *operator) importKeys() {
	if slices.Contains(o.without, "imports") {
		return
	}
	old, cluster := o.from[0], o.clusterURL()
	var args []string
	switch o.dice.IntN(6) {
	case 0, 1, 2:
		args = []string{"redis", cluster, "--to", old, "--mirror"}
	case 3:
		args = []string{"redis", cluster, "--to", old}
	case 4:
		args = []string{"redis", old, "--to", cluster, "--mirror"}
	case 5:
		file := filepath.Join(o.TempDir(), "dump.rdb")
		o.await(o.run("backup", file, "--from", "redis://"+o.master.Addr))
		args = []string{"rdb", file, "--to", cluster, "--replace"}
	}
	o.await(o.run(append(append([]string{"import"}, args...), "--timeout", "1s")...))
}

func (o *operator) restartSource(empty bool) {
	o.Logf("the source restarts, empty: %v", empty)
	o.waiting = slices.DeleteFunc(o.waiting, func(c *command) bool { // between its check and its flush, no abort can notice
		ends := empty && (c.Args[2] == "abort" || slices.Contains(c.Args, "--discard"))
		if ends {
			c.Process.Kill()
			c.Wait()
		}
		return ends
	})
	o.load.pause(func() {
		o.load.audit() // which ends any hold
		if empty {
			o.lose()
			os.Remove(filepath.Join(o.master.Dir, "dump.rdb"))
		} else {
			o.awaitReplica()
			suite.MustDo(o.T, o.master, "SAVE")
		}
		o.restart(o.master)
	})
}

// lose updates the model for a source that is about to lose its data.
func (o *operator) lose() {
	phase := o.phase()
	if slices.Contains([]string{"switched", "returning", "holding-back"}, phase) {
		return
	}
	for _, w := range o.load.workers {
		for key, value := range w.sessions {
			if value != "" && phase != "none" && phase != "aborted" && suite.MustDo(o.T, o.cluster.Nodes[0], "EXISTS", key) == int64(1) {
				o.survivors = append(o.survivors, key)
			}
		}
		w.forget()
	}
}

func (o *operator) awaitReplica() {
	wait.For(o.T, func() error {
		ours, _ := o.master.Info("replication")
		theirs, _ := o.replica.Info("replication")
		if theirs["master_link_status"] != "up" || theirs["master_replid"] != ours["master_replid"] || !strings.Contains(ours["slave0"], "online") {
			return fmt.Errorf("the replica says %v", theirs)
		}
		return nil
	})
}

// failOver loses no write, since FAILOVER pauses the master until the replica has them all.
func (o *operator) failOver() {
	if slices.Contains(o.without, "failovers") {
		return
	}
	o.Log("the source fails over")
	o.awaitReplica()
	suite.MustDo(o.T, o.master, "FAILOVER")
	wait.For(o.T, func() error {
		if info, _ := o.master.Info("replication"); info["role"] != "slave" || info["master_failover_state"] != "no-failover" {
			return fmt.Errorf("the old master says %v", info)
		}
		return nil
	})
	o.master, o.replica = o.replica, o.master
	suite.MustDo(o.T, o.replica, "CLIENT", "KILL", "TYPE", "normal") // as Sentinel does
}

func (o *operator) check() {
	o.load.audit()
	if o.survivors != nil {
		left := suite.MustDo(o.T, o.cluster.Nodes[0], append([]string{"EXISTS"}, o.survivors...)...)
		if left != int64(len(o.survivors)) {
			o.Errorf("the only copy was deleted: %v of %d sessions are left", left, len(o.survivors))
		}
	}
	if o.Failed() {
		o.FailNow()
	}
}

// finish shows that no sequence leads into a corner: the migration can still be completed, and taken back.
func (o *operator) finish() {
	o.resume()
	o.load.pause(o.check)
	if o.master != o.redis {
		o.failOver()
	}
	o.survivors = nil
	switch o.phase() {
	case "none", "aborted":
		suite.MustDo(o.T, o.cluster.Nodes[0], "FLUSHALL")
	case "switched", "returning", "holding-back":
		o.migrate("back", "--discard", "--hold", "1m").succeeds("Rolled back")
	}
	o.migrate("start", "--discard").succeeds("Copied")
	o.migrate("switch", "--hold", "1m").succeeds("Switched")
	o.load.progress(o.T)
	o.migrate("back", "--hold", "1m").succeeds("Rolled back")
	o.load.pause(func() {
		o.check()
		acknowledged, uncertain := o.load.totals()
		o.Logf("%d commands were acknowledged and %d uncertain; steps began in the phases %v", acknowledged, uncertain, o.phases)
	})
}
