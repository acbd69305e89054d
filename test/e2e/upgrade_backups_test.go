//go:build long

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// The procedures of docs/operate/upgrade.md, on a cluster of 0.1.0 with sessions, policies, agents and scheduled backups: an
// upgrade that is held back, its rollback, and the upgrade for good. After each, the latest backup restores.
func TestUpgradeWithBackups(t *testing.T) {
	destination := t.TempDir()
	u := &backedUp{destination: destination}
	u.upgrade = startReleased(t, format3, "--backup-to", destination, "--backup-every", "3s", "--backup-keep", "1000")
	u.fill()
	first := u.backUp("before")

	u.roll(suite.Binary, "HOLDFAST_MAX_CLUSTER_VERSION=3")
	u.wantVersion("3")
	u.backUp("held back")
	u.wantRestore(suite.Binary, destination, "held back")
	u.wantRestore(format3.binary(t), destination, "held back")

	u.roll(format3.binary(t))
	u.wantVersion("3")
	u.backUp("rolled back")
	u.wantRestore(format3.binary(t), destination, "rolled back")

	u.roll(suite.Binary, "HOLDFAST_MAX_CLUSTER_VERSION=3")
	u.roll(suite.Binary, "HOLDFAST_BACKUP_LOG_EVERY=1s")
	waitForLatestVersion(t, u.Cluster)
	u.backUp("upgraded")
	u.wantRestore(suite.Binary, destination, "upgraded")
	u.wantRestore(suite.Binary, first, "before")

	u.wantContents(u.Nodes[0], "upgraded")
	u.finish()
}

// backedUp is an upgrade of a cluster that makes scheduled backups.
type backedUp struct {
	*upgrade
	destination string
	contents    []any // the replies to inventory before the upgrade
}

var inventory = []string{
	"POLICY LIST", "ACL GETUSER app", "CONFIG GET maxmemory-policy", "SESSION COUNT ada", "SESSION COUNT user7",
	"GET sess:7", "PEXPIRETIME sess:7", "EXISTS sess:ada", "HGETALL cart", "XRANGE jobs - +",
}

func (u *backedUp) fill() {
	const session = `{"cookie":{},"passport":{"user":%q}}`
	n := u.Nodes[0]
	for _, command := range []string{
		"POLICY PRESET express", "POLICY SET sess: TOUCH 5%", "POLICY SET cache: EVICT first", "ACL SETUSER app on >password ~* +@read",
		"CONFIG SET maxmemory-policy volatile-lru", "HSET cart book 2", "XADD jobs 1-1 mail ada",
		"SET sess:ada " + fmt.Sprintf(session, "ada"), "DEL sess:ada",
	} {
		suite.MustDo(u.t, n, strings.Fields(command)...)
	}
	u.check(harness.Fill(n.Addr, 1000, func(i int) []string {
		return []string{"SET", fmt.Sprint("sess:", i), fmt.Sprintf(session, fmt.Sprint("user", i%100)), "EX", "86400"}
	}))
	u.contents = u.takeInventory(n)
	if sessions := suite.MustDo(u.t, n, "SESSION", "COUNT", "user7"); sessions != int64(10) {
		u.t.Fatalf("user7 has %v sessions, want 10", sessions)
	}
}

// takeInventory waits while sessions are being indexed, as they are after the cluster version has risen.
func (u *backedUp) takeInventory(n *harness.Node) (replies []any) {
	for _, command := range inventory {
		var reply any
		wait.For(u.t, func() (err error) {
			reply, err = n.Do(strings.Fields(command)...)
			return err
		})
		replies = append(replies, reply)
	}
	return replies
}

// roll restarts one node after the other with a program and its variables.
func (u *backedUp) roll(program string, variables ...string) {
	u.t.Helper()
	for i, n := range u.Nodes {
		if program == suite.Binary && i > 0 { // 0.1.0 cannot answer, so an upgraded node is asked
			out, err := exec.Command(program, "may-stop", n.Name, "--http", u.Nodes[0].HTTP, "--wait", "2m").CombinedOutput()
			if err != nil {
				u.t.Fatalf("may-stop %s: %v: %s", n, err, out)
			}
		}
		n.Env = variables
		if program == suite.Binary { // the old release would take none for a file
			n.Env = append(n.Env, "HOLDFAST_BACKUP_KEY_FILE=none")
		}
		u.replace(n, program, i%2 == 0)
	}
}

func (u *backedUp) wantVersion(want string) {
	u.t.Helper()
	for _, n := range u.Nodes {
		info, err := n.Info("raft")
		if err != nil || info["raft_cluster_version"] != want {
			u.t.Fatalf("%s runs cluster version %s, want %s: %v", n, info["raft_cluster_version"], want, err)
		}
	}
}

// backUp writes the name of a stage into a key, and returns a scheduled backup that was begun after that.
func (u *backedUp) backUp(stage string) (path string) {
	u.t.Helper()
	list := func() []string {
		paths, err := filepath.Glob(filepath.Join(u.destination, "holdfast-*.rdb"))
		u.check(err)
		return paths
	}
	suite.MustDo(u.t, u.Nodes[0], "SET", "stage", stage)
	want := len(list()) + 2 // the next one may have begun before the write
	wait.For(u.t, func() error {
		paths := list()
		if len(paths) < want {
			return fmt.Errorf("%s: %d backups, want %d", stage, len(paths), want)
		}
		path = paths[len(paths)-1]
		return nil
	})
	return path
}

func (u *backedUp) wantRestore(program, from, stage string) {
	u.t.Helper()
	c, err := harness.New(harness.Config{Binary: program, Dir: u.t.TempDir(), Nodes: 1, Flags: []string{"--restore-from", from}})
	u.check(err)
	suite.EndsWith(u.t, c)
	u.check(c.Start())
	suite.MustDo(u.t, c.Nodes[0], "ACL", "SETUSER", "app", "on") // a restore disables the users that only the backup has
	u.wantContents(c.Nodes[0], stage)
	c.Close()
}

// wantContents also checks that the logout from before the upgrade still holds.
func (u *backedUp) wantContents(n *harness.Node, stage string) {
	u.t.Helper()
	if got := suite.MustDo(u.t, n, "GET", "stage"); got != stage {
		u.t.Errorf("the state is from the stage %q, want %q", got, stage)
	}
	suite.MustDo(u.t, n, "SET", "sess:ada", `{"cookie":{},"passport":{"user":"ada"}}`)
	for i, got := range u.takeInventory(n) {
		if !reflect.DeepEqual(got, u.contents[i]) {
			u.t.Errorf("%s: %s: got %v, want %v", stage, inventory[i], got, u.contents[i])
		}
	}
}
