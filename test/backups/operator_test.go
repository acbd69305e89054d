package backups

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/internal/infotext"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// operator leads a cluster through disasters. It never removes a setting, and runs the commands that the nodes and the
// tools print. Its application uses an agent that is never restarted.
type operator struct {
	t      *testing.T
	random *rand.Rand
	c      *harness.Cluster
	agent  *harness.Node
	dir    string

	settings map[string]string // of all nodes
	own      [][]string        // each node's other flags
	facts    facts
	point    facts  // the state that the restore settings name
	dump     string // a file from holdfast backup, or ""
	count    int    // makes names unique
	isWriter bool   // the cluster has taken over the destination
}

func newOperator(t *testing.T, seed uint64) *operator {
	t.Logf("HOLDFAST_SEED=%d", seed)
	o := &operator{t: t, random: rand.New(rand.NewPCG(seed, 156)), dir: t.TempDir(), facts: facts{}, isWriter: true}
	o.settings = map[string]string{"backup-to": filepath.Join(o.dir, "backups"), "backup-key-file": filepath.Join(o.dir, "key"), "backup-log-every": "1s"}
	o.run("backups", "keygen", o.settings["backup-key-file"])
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: o.dir})
	check(t, err)
	suite.EndsWith(t, c)
	o.c = c
	for _, n := range c.Nodes {
		o.own = append(o.own, n.Flags)
	}
	o.launch()
	o.agent = suite.StartAgent(t, c, 1)
	o.setPolicy()
	return o
}

func (o *operator) run(args ...string) string {
	o.t.Helper()
	out, err := holdfast([]string{}, args...)
	if err != nil {
		o.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return out
}

// withBackups adds the flags with which a tool finds the backups.
func (o *operator) withBackups(args ...string) []string {
	return append(args, "--backup-to", o.settings["backup-to"], "--backup-key-file", o.settings["backup-key-file"])
}

// do repeats a command until the agent has found a cluster that serves it.
func (o *operator) do(args ...string) (reply any) {
	o.t.Helper()
	wait.For(o.t, func() (err error) {
		reply, err = o.agent.Do(args...)
		return err
	})
	return reply
}

// setPolicy sets no fence, so that only the history and the log know of the endings.
func (o *operator) setPolicy() { o.do("POLICY", "SET", "sess:", "USER", "@text") }

func (o *operator) name(prefix string) string {
	o.count++
	return fmt.Sprint(prefix, o.count)
}

// visit logs users in and out, and revokes some, including those whose sessions the cluster may have lost.
func (o *operator) visit() {
	for range 4 {
		user := o.name("user")
		o.do("SET", sessionOf(user), user, "EX", "86400")
		o.facts[user] = fact{isCertain: true}
	}
	users := o.facts.users()
	for range 3 {
		user := users[o.random.IntN(len(users))]
		switch f := o.facts[user]; {
		case f.isCertain && f.hasEnded:
		case f.isCertain && o.random.IntN(3) == 0:
			o.do("DEL", sessionOf(user))
			o.facts[user] = fact{hasEnded: true, isCertain: true}
		default:
			o.revoke(user)
		}
	}
}

func (o *operator) revoke(user string) {
	o.do("SESSION", "REVOKE", "USER", user)
	o.facts[user] = fact{hasEnded: true, isRevoked: true, isCertain: true}
}

func (o *operator) checkFacts() {
	o.t.Helper()
	command := []string{"MGET"}
	for _, user := range o.facts.users() {
		command = append(command, sessionOf(user))
	}
	if found := o.facts.contradictions(o.do(command...).([]any)); found != nil {
		o.t.Fatal(strings.Join(found, "\n"))
	}
}

// archive returns when the backups have all writes.
func (o *operator) archive() {
	if !o.isWriter {
		o.run("backups", "now", "--http", o.c.Nodes[0].HTTP)
		o.isWriter = true
	}
	o.do("SET", "progress", o.name("")) // a revoke that finds no session leaves the digest as it is
	digest := o.do("DEBUG", "DIGEST").(string)
	wait.For(o.t, func() error {
		if out, err := holdfast([]string{}, o.withBackups("backups", "verify")...); err != nil || !strings.Contains(out, digest) {
			return errors.New(out)
		}
		return nil
	})
	o.facts.archive()
}

func (o *operator) mayArchive() {
	if o.isWriter && o.random.IntN(3) > 0 || o.random.IntN(3) == 0 {
		o.archive()
	}
}

func (o *operator) index() string {
	leader, err := o.c.Leader()
	check(o.t, err)
	return infotext.Field(suite.MustDo(o.t, leader, "INFO", "replication").(string), "master_repl_offset")
}

func (o *operator) lose(nodes ...*harness.Node) {
	for _, n := range nodes {
		n.Kill()
	}
	for _, n := range nodes {
		check(o.t, os.RemoveAll(n.Dir))
	}
}

var printedFlags = regexp.MustCompile("restart all nodes with `([^`]*)`")

// launch starts the nodes that do not run. If they wait for a decision instead of serving, it returns the flags of each
// choice that they print.
func (o *operator) launch() (choices []string) {
	earlier := o.c.Nodes[0].Log()
	for i, n := range o.c.Nodes {
		n.Flags = slices.Clone(o.own[i])
		for name, value := range o.settings {
			n.Flags = append(n.Flags, "--"+name+"="+value)
		}
		if !n.Running() {
			check(o.t, n.Start())
		}
	}
	wait.For(o.t, func() error {
		for _, found := range printedFlags.FindAllStringSubmatch(strings.TrimPrefix(o.c.Nodes[0].Log(), earlier), 2) {
			choices = append(choices, found[1])
		}
		if choices != nil {
			return nil
		}
		return errors.Join(o.c.Nodes[0].Ready(), o.c.Nodes[1].Ready(), o.c.Nodes[2].Ready())
	})
	return choices
}

// startWith restarts all nodes with printed flags, after which they must serve.
func (o *operator) startWith(flags string) {
	o.t.Log("restart with", flags)
	for flag := range strings.FieldsSeq(flags) {
		name, value, _ := strings.Cut(strings.Trim(flag, "'-"), "=")
		o.settings[name] = value
	}
	for _, n := range o.c.Nodes {
		n.Kill()
	}
	if choices := o.launch(); choices != nil {
		o.t.Fatal("the nodes still wait, and print", choices)
	}
}

// startAnew starts a cluster whose disks are all lost. mayGiveUp lets the operator choose to go without the newest backups.
func (o *operator) startAnew(mayGiveUp bool) {
	choices := o.launch()
	switch {
	case choices == nil:
		o.isWriter = false
	case !mayGiveUp || o.random.IntN(3) > 0:
		o.startWith(choices[0])
		o.isWriter = false
	case o.settings["restore-from"] == "":
		o.startWith(choices[1])
		o.facts, o.dump, o.isWriter = facts{}, "", true
		o.setPolicy()
		o.visit()
		o.archive()
	default:
		o.startWith(choices[1])
		o.facts.goBackTo(o.point)
		o.isWriter = true
		o.archive()
	}
}

func (o *operator) loseADisk() {
	o.lose(o.c.Nodes[o.random.IntN(3)])
	o.launch()
	o.awaitVoters()
}

// replaceAMachine gives a new node the address of a lost one.
func (o *operator) replaceAMachine() {
	i := o.random.IntN(3)
	n := o.c.Nodes[i]
	o.lose(n)
	o.run("member", "remove", n.Name, "--nodes", o.c.Others(n)[0].Addr)
	n.Name = o.name("r")
	o.own[i] = append(slices.Clone(o.own[i]), "--id", n.Name)
	o.launch()
	o.awaitVoters()
}

func (o *operator) awaitVoters() {
	for _, n := range o.c.Nodes {
		o.run("may-stop", n.Name, "--nodes", n.Addr, "--wait", wait.Timeout.String())
	}
}

func (o *operator) loseAllDisks() {
	o.mayArchive()
	o.lose(o.c.Nodes...)
	o.facts.loseUnarchived()
	o.startAnew(true)
}

func (o *operator) restoreToAPoint() {
	o.archive()
	until := o.index()
	o.point = maps.Clone(o.facts)
	o.visit()
	o.archive()
	o.lose(o.c.Nodes...)
	o.startWith("--restore-from=" + o.settings["backup-to"] + " --restore-until=" + until)
	o.facts.goBackTo(o.point)
	o.isWriter = false
}

var printedRecovery = regexp.MustCompile(`(?m)^    holdfast (recover .*)$`)

func (o *operator) loseTheMajority() {
	o.recoverFrom(o.c.Nodes[o.random.IntN(3)], o.random.IntN(3) > 0, o.random.IntN(2) == 0)
}

// recoverFrom loses all nodes but one, which may have missed the last writes. If the backups are newer, the operator
// restores or discards them.
func (o *operator) recoverFrom(survivor *harness.Node, isBehind, discards bool) {
	o.mayArchive()
	suite.Agree(o.t, o.c)
	itsState := maps.Clone(o.facts)
	check(o.t, survivor.Stop())
	if isBehind {
		o.visit()
	}
	if isBehind && o.isWriter {
		o.archive()
	}
	o.lose(o.c.Others(survivor)...)
	o.isWriter = false
	report := o.run(o.withBackups("recover", "--dir", survivor.Dir)...)
	command := printedRecovery.FindStringSubmatch(report)[1]
	plain, areNewer := strings.CutSuffix(command, " --discard")
	if areNewer {
		wantOutput(o.t, false, strings.Fields(plain), "nothing was changed")
	}
	switch {
	case !areNewer:
		o.facts.update(func(user string, f *fact) { f.isCertain = f.isSafe || f.isCertain && itsState[user] == *f })
	case discards:
		o.facts.goBackTo(itsState)
	default:
		o.t.Log("restore instead")
		o.lose(survivor)
		o.facts.loseUnarchived()
		o.settings["restore-from"] = regexp.MustCompile(`--restore-from (\S+)`).FindStringSubmatch(report)[1]
		o.startAnew(false)
		return
	}
	o.t.Log(command)
	o.run(strings.Fields(command)...)
	o.launch()
	o.awaitVoters()
}

func (o *operator) undo(mistake ...string) {
	o.archive()
	until := o.index()
	o.do(mistake...)
	o.visit()
	for range 1 + o.random.IntN(2) {
		o.run(o.withBackups("import", "backup", "--until", until, "--to", "redis://"+o.agent.Addr)...)
		o.visit()
	}
	o.archive() // a restore to a time before the undo would repeat the mistake
}

func (o *operator) undoAFlush()     { o.undo("FLUSHALL") }
func (o *operator) undoARevokeAll() { o.undo("SESSION", "REVOKEALL") }

// importAgain imports the file that the first call has made.
func (o *operator) importAgain() {
	if o.dump == "" {
		o.dump = filepath.Join(o.dir, o.name("dump")+".rdb")
		o.run("backup", o.dump, "--nodes", o.c.Nodes[0].Addr)
		o.visit()
	}
	command := []string{"import", "rdb", o.dump, "--to", "redis://" + o.agent.Addr}
	if o.random.IntN(2) == 0 {
		command = append(command, "--replace")
	}
	o.run(command...)
}

var disasters = map[string]func(*operator){
	"lose a disk":        (*operator).loseADisk,
	"replace a machine":  (*operator).replaceAMachine,
	"lose all disks":     (*operator).loseAllDisks,
	"restore to a point": (*operator).restoreToAPoint,
	"lose the majority":  (*operator).loseTheMajority,
	"undo a flush":       (*operator).undoAFlush,
	"undo a REVOKEALL":   (*operator).undoARevokeAll,
	"import again":       (*operator).importAgain,
}

func (o *operator) play(steps ...string) {
	o.visit()
	o.archive()
	for _, step := range steps {
		o.t.Log(step)
		o.visit()
		disasters[step](o)
		o.checkFacts()
	}
}

// The sequence needs no takeover of the destination, which takes 45 s. TestOperatorAtRandom has longer ones.
func TestOperator(t *testing.T) {
	t.Parallel()
	newOperator(t, harness.Seed(t)).play("import again", "undo a flush", "undo a REVOKEALL", "replace a machine", "lose all disks", "import again")
}

func TestRecoveryBesideNewerBackups(t *testing.T) {
	t.Parallel()
	o := newOperator(t, harness.Seed(t))
	o.play()
	o.recoverFrom(o.c.Nodes[2], true, true)
	o.checkFacts()
}

// The second destination lets the restored cluster make backups without a takeover.
func TestLeftOverRestorePoint(t *testing.T) {
	t.Parallel()
	o := newOperator(t, harness.Seed(t))
	o.play()
	until, first := o.index(), o.settings["backup-to"]
	o.point = maps.Clone(o.facts)
	for _, user := range o.facts.users()[:3] {
		o.revoke(user)
	}
	o.archive()
	o.lose(o.c.Nodes...)
	o.startWith(fmt.Sprintf("--restore-from=%s --restore-until=%s --backup-to=%[1]s-2", first, until))
	o.facts.goBackTo(o.point)
	o.checkFacts()
	o.play()
	o.lose(o.c.Nodes...)
	o.settings["restore-from"] = o.settings["backup-to"] // but the point stays
	o.startAnew(false)
	o.checkFacts()
}
