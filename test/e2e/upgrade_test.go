//go:build long

package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/storage"
	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// release is an earlier program.
type release struct {
	commit  string
	version uint64 // the highest cluster version that it runs
}

var (
	format2     = release{harness.Format2Release, 2}
	format3     = release{harness.Format3Release, 3}
	format4     = release{harness.Format4Release, 4}
	format5     = release{harness.Format5Release, 5}
	format6     = release{harness.Format6Release, 6}
	format7     = release{harness.Format7Release, 7}
	lastRelease = release{harness.Format8Release, 8}

	olderReleases = []release{format2, format3, format4, format5, format6, format7}
)

func (r release) binary(t *testing.T) string {
	t.Helper()
	return suite.Release(t, r.commit)
}

// This test is not parallel, so the compiler is done before the parallel tests with their deadlines begin.
func TestReleasesBuild(t *testing.T) {
	for _, r := range append(olderReleases, lastRelease) {
		if out, err := exec.Command(r.binary(t), "--help").CombinedOutput(); err != nil {
			t.Errorf("release %.7s does not run: %v: %s", r.commit, err, out)
		}
	}
}

// A rolling upgrade from the last release causes no error for any client. If it raises the cluster
// version, that release cannot be a node from then on, and is still served as an agent.
// `make upgrade` runs this test.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	testRollingUpgrade(t, lastRelease)
}

func TestRollingUpgradeFromOlderReleases(t *testing.T) {
	fromReleases(t, olderReleases, testRollingUpgrade)
}

func testRollingUpgrade(t *testing.T, old release) {
	u := startReleased(t, old)
	u.administer()
	for i, n := range u.Nodes {
		if version := recordedVersion(t, u.Nodes[0]); version > old.version {
			t.Fatalf("the cluster version is %d while %s runs the previous release", version, n)
		}
		u.replace(n, suite.Binary, i%2 == 0)
		u.everyNodeLeads()
	}
	finishUpgrade(t, u.Cluster)
	if old.version < storage.LatestVersion {
		u.wantLockedOut(old)
	}
	u.finish()
}

// wantLockedOut checks that a release refuses an upgraded directory, and cannot join with an empty one.
func (u *upgrade) wantLockedOut(old release) {
	t, n := u.t, u.Nodes[2]
	u.stop(n)
	before := files(t, n.Dir)
	n.SetBinary(old.binary(t))
	wantRefusal(t, n, "a newer release")
	out, _ := exec.Command(old.binary(t), "recover", "--dir", n.Dir, "--confirm", identity(t, n)).CombinedOutput()
	if !strings.Contains(string(out), "a newer release") || !maps.Equal(files(t, n.Dir), before) {
		t.Errorf("the previous release has changed the directory, or its recover has not refused it: %s", out)
	}
	wantRefusal(t, n.With("--dir", t.TempDir()), "cluster version")
	u.start(n, suite.Binary)
	u.everyNodeLeads()
}

// During the rollback window, the previous release can take over again: from the new one's log with a hold in it, from
// its snapshot, and from a directory that the new one has created. It deletes the record of the upgrade, so that the next
// attempt gets a whole window.
func TestRollingDowngrade(t *testing.T) {
	fromReleases(t, append(olderReleases, lastRelease), testRollingDowngrade)
}

func testRollingDowngrade(t *testing.T, old release) {
	u := startReleased(t, old)
	for i, n := range u.Nodes {
		u.replace(n, suite.Binary, i%2 == 1)
		awaitAnswer(t, n, "upgrade hold 3d", 0, "A rollback works until")
	}
	u.stop(u.Nodes[2])
	u.check(u.Nodes[2].Wipe())
	u.start(u.Nodes[2], suite.Binary)
	u.everyNodeLeads()
	_, err := u.Nodes[1].Do("SAVE")
	u.check(err)
	for i, n := range u.Nodes {
		disk := storage.Config{Dir: n.Dir, FS: storage.SystemFS{}}
		wait.Until(t, "the record of the upgrade", func() bool { return storage.LoadUpgrade(disk).At != 0 })
		u.replace(n, old.binary(t), i%2 == 0)
		if left := storage.LoadUpgrade(disk); left.At != 0 {
			t.Errorf("the earlier release has kept %+v", left)
		}
		u.everyNodeLeads()
	}
	u.finish()
}

func fromReleases(t *testing.T, releases []release, test func(*testing.T, release)) {
	t.Parallel()
	for _, old := range releases {
		t.Run(fmt.Sprint("format", old.version), func(t *testing.T) {
			t.Parallel()
			test(t, old)
		})
	}
}

// upgrade is a cluster under load, with clients at every node and at an agent of each release.
type upgrade struct {
	*harness.Cluster
	t      *testing.T
	load   *loadgen.Load
	agents []*harness.Node
}

func startReleased(t *testing.T, old release, flags ...string) *upgrade {
	// A leadership transfer times out after the election timeout, and the previous release may then block all writes for
	// good (hashicorp/raft#696). So that timeout must outlast a node's wait for a processor.
	flags = append(flags, "--digest-interval", "200ms", "--election-timeout", "2s")
	c, err := harness.New(harness.Config{Binary: old.binary(t), Dir: t.TempDir(), Flags: flags})
	u := &upgrade{Cluster: c, t: t}
	u.check(err)
	suite.EndsWith(t, c)
	u.check(c.Start())
	addrs := c.Addrs()
	for i, program := range []string{old.binary(t), suite.Binary} {
		agent, err := c.StartAgentOf(program, i+1)
		if agent != nil {
			t.Cleanup(func() {
				if agent.Kill(); t.Failed() {
					t.Logf("log of %s:\n%s", agent, agent.Log())
				}
			})
		}
		u.check(err)
		addrs = append(addrs, agent.Addr)
		u.agents = append(u.agents, agent)
	}
	u.load = suite.StartLoad(t, c, addrs, loadgen.Options{Clients: 2, Interval: 10 * time.Millisecond, Dial: dialScripted})
	return u
}

func (u *upgrade) check(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// replace restarts a node with another program. It stops the node as the leader or as a follower.
func (u *upgrade) replace(n *harness.Node, program string, leading bool) {
	u.t.Helper()
	if leading {
		u.lead(n)
	} else {
		u.lead(u.Others(n)[0])
	}
	u.stop(n)
	u.start(n, program)
}

func (u *upgrade) stop(n *harness.Node) {
	u.t.Helper()
	u.load.Down(n.Addr)
	u.check(n.Stop())
}

func (u *upgrade) start(n *harness.Node, program string) {
	u.t.Helper()
	n.SetBinary(program)
	u.check(u.Start())
	u.load.Up(n.Addr)
}

func (u *upgrade) everyNodeLeads() {
	u.t.Helper()
	for _, n := range u.Nodes {
		u.lead(n)
	}
	u.administer()
}

// administer changes users and settings through each agent.
func (u *upgrade) administer() {
	u.t.Helper()
	for _, agent := range u.agents {
		for _, line := range []string{"ACL SETUSER guest on", "ACL DELUSER guest", "CONFIG SET slowlog-max-len 7"} {
			wait.For(u.t, func() error { // an agent that leaves its node meanwhile may answer UNCERTAIN
				_, err := agent.Do(strings.Fields(line)...)
				return err
			})
		}
	}
}

// lead makes a node the leader, and waits until every client has been served and the nodes have
// compared their states since.
func (u *upgrade) lead(leader *harness.Node) {
	u.t.Helper()
	wait.For(u.t, func() error {
		if now, err := u.Leader(); err != nil || now == leader {
			return err
		}
		_, err := leader.Do("CLUSTER", "FAILOVER")
		return err
	})
	u.check(u.load.Served(wait.Timeout))
	served := time.Now()
	for _, n := range u.Nodes {
		wait.For(u.t, func() error { return agreedSince(n, served) })
	}
}

func (u *upgrade) finish() {
	u.t.Helper()
	u.load.Stop()
	findings, err := u.load.Verify(u.Nodes[0].Addr)
	u.check(err)
	if u.t.Log(findings); findings.Bad() {
		u.t.Error("guarantees were broken")
	}
	for _, n := range u.Nodes {
		if strings.Contains(n.Log(), "states differ") {
			u.t.Errorf("%s has found that states differ", n)
		}
	}
	suite.Agree(u.t, u.Cluster)
}

// agreedSince returns nil if a comparison after a moment has found a node's state to be the majority's.
func agreedSince(n *harness.Node, moment time.Time) error {
	elapsed := time.Since(moment)
	metrics, err := suite.Fetch("http://"+n.HTTP+"/metrics", http.StatusOK)
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(metrics, "\nholdfast_digest_agreed_seconds_ago ")
	value, _, _ := strings.Cut(rest, "\n")
	if ago, err := strconv.ParseFloat(value, 64); err != nil || ago > elapsed.Seconds() {
		return fmt.Errorf("the state of %s was last agreed %q seconds ago", n, value)
	}
	return nil
}

// scriptedConn sends every other command through a script, which also writes what it takes from the
// entry's time and seed.
type scriptedConn struct {
	loadgen.Conn
	scripted bool
}

const passingScript = `redis.call('SADD', KEYS[1], math.random(1000000) .. ':' .. redis.call('TIME')[2])
if redis.call('SCARD', KEYS[1]) > 20 then redis.call('SPOP', KEYS[1]) end
return redis.call(unpack(ARGV))`

func dialScripted(addr string) (loadgen.Conn, error) {
	conn, err := harness.Dial(addr)
	return &scriptedConn{Conn: conn}, err
}

func (c *scriptedConn) Do(args ...string) (any, error) {
	if c.scripted = !c.scripted; c.scripted {
		args = append([]string{"EVAL", passingScript, "1", "dice"}, args...)
	}
	return c.Conn.Do(args...)
}

// files returns the size and the time of the last change of everything in a directory.
func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			found[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// identity returns the id of the cluster that a node's directory belongs to.
func identity(t *testing.T, n *harness.Node) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(n.Dir, "node.json"))
	if err != nil {
		t.Fatal(err)
	}
	var id struct {
		ClusterID string `json:"cluster_id"`
	}
	if err := json.Unmarshal(data, &id); err != nil {
		t.Fatal(err)
	}
	return id.ClusterID
}

// An upgrade and its rollback change no password, also if a command has outdated requirepass. While the cluster version is
// still that of the last release, a changed requirepass takes effect, and locks out an agent of that release.
func TestPasswordsThroughUpgrade(t *testing.T) {
	t.Parallel()
	old := lastRelease.binary(t)
	for _, inForce := range []string{"setting", "command"} {
		c, err := harness.New(harness.Config{Binary: old, Dir: t.TempDir(), Flags: []string{"--election-timeout", "2s"}})
		u := &upgrade{Cluster: c, t: t}
		u.check(err)
		suite.EndsWith(t, c)
		restart := func(binary, requirepass, want string) {
			for _, n := range c.Nodes {
				n.Kill()
				n.SetBinary(binary)
				n.Env, n.Password = []string{"HOLDFAST_REQUIREPASS=" + requirepass}, want
				u.check(n.Start())
				if c.Nodes[2].Running() {
					u.check(c.WaitReady(wait.Timeout))
				}
			}
			for _, n := range c.Nodes {
				wait.For(t, func() error {
					_, err := n.Do("SET", "session", "ada")
					return err
				})
			}
		}
		restart(old, "setting", "setting")
		if inForce == "command" {
			suite.MustDo(t, c.Nodes[0], "CONFIG", "SET", "requirepass", inForce)
		}
		restart(suite.Binary, "setting", inForce)
		agent, err := c.StartAgentOf(old, 1, "--password", inForce)
		u.check(err)
		t.Cleanup(func() { agent.Kill() })
		suite.MustDo(t, agent, "GET", "session")

		restart(suite.Binary, "changed", "changed")
		wait.Until(t, "the agent's refusal", func() bool {
			_, err := agent.Do("GET", "session")
			return err != nil && strings.HasPrefix(err.Error(), "NOAUTH")
		})
		restart(old, "changed", "changed")
		if _, err := doAs(c.Nodes[0], "default", inForce, "DBSIZE"); err == nil {
			t.Errorf("the password of the %s works after the rollback", inForce)
		}
	}
}
