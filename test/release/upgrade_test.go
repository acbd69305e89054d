//go:build long && linux

package release

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"holdfast/cluster/storage"
	"holdfast/test/kit/harness"
)

const (
	previousVersion = "0.3.0"
	previousPackage = "holdfast_" + previousVersion + "_linux_" + runtime.GOARCH + ".deb"
	bobsKey         = "sess:bob0Y3hbmHLWqxybPxIz3Nf538b8pUF1" // has the SHAPE of Express
	bobsSession     = bobsKey + ` '{"cookie":{},"user":"bob"}' EX 86400`
	listPolicies    = "redis-cli -h db1 POLICY LIST"
)

// takeUpgrade repeats each step on db1 for the other nodes, as the page tells its reader to.
func takeUpgrade(t *testing.T, g *guide) (upgrade, rollback, finish, after []step) {
	take := func(section string) (steps []step) {
		for _, st := range g.take(t, section) {
			steps = append(steps, st)
			if st.host == "db1" {
				steps = slices.Concat(steps, forHost("db2", st), forHost("db3", st))
			}
		}
		return steps
	}
	return take("Upgrade from " + previousVersion + " to " + releaseVersion), take("Hold-back and rollback"),
		take("Finish the upgrade"), take("After the upgrade")
}

// restorePoint is a stage of the upgrade in the archive.
type restorePoint struct{ stage, index, policies string }

// testUpgrade follows docs/operate/upgrade.md at a cluster that the previous release has set up, with policies, agents and an archive:
// an upgrade that is held back, its rollback, and the upgrade for good. A drill runs throughout at the agent on db4, which is never
// upgraded, and another at the upgraded agent on app1 while the nodes roll back and while the cluster version rises.
func testUpgrade(t *testing.T, shared string) {
	t.Parallel()
	buildPreviousPackage(t, shared)
	s := bootSite(t, shared)
	upgrade, rollback, finish, after := takeUpgrade(t, s.page("operate/upgrade.md"))
	s.deployPrevious()
	policies := s.do("admin", listPolicies)
	first := regexp.MustCompile(`holdfast-\S+\.age`).FindString(s.do("db1", "holdfast backups now"+nodeConfig))
	endOldAgentsDrill := s.startDrill("db4", "throughout")

	var points []restorePoint
	reach := func(stage, release, version string) (index string) {
		s.wantRelease(release, version)
		s.wantSessions("redis-cli -h db1", policies)
		index = s.archive(stage)
		points = append(points, restorePoint{stage, index, policies})
		return index
	}
	reach("before", previousVersion, "5")
	s.follow(upgrade)
	heldBack := reach("held-back", releaseVersion, "5")

	endDrill := s.startDrill("app1", "rollback")
	s.follow(rollback[:len(rollback)-1])
	endDrill()
	s.follow(rollback[len(rollback)-1:]) // the agent
	reach("rolled-back", previousVersion, "5")
	s.do("db1", "holdfast backups verify"+nodeConfig+" --until "+heldBack) // the old binary reads the new one's archive
	s.do("db1", "sh db1/install.sh; cat /etc/holdfast/holdfast.conf", "Changed files: none", "max-cluster-version 5")

	s.follow(upgrade)
	endDrill = s.startDrill("app1", "finish")
	s.follow(finish[:len(nodeHosts)])
	latest := fmt.Sprint(storage.LatestVersion)
	s.do("admin", "for n in db1 db2 db3; do until redis-cli -h $n INFO raft | grep cluster_version:"+latest+"; do sleep 1; done; done")
	s.follow(finish[len(nodeHosts):], "raft_members_holding_version:0")
	reach("upgraded", releaseVersion, latest)

	s.follow(after, "holdfast keeps running. Changed files: none", "holdfast-agent keeps running. Changed files: none", "Set: POLICY SET sess: SHAPE")
	policies = s.do("admin", listPolicies, "{32}", "5%,local", "idle")
	reach("detected", releaseVersion, latest)
	endDrill()
	endOldAgentsDrill()
	s.wantNewInstallers()

	for _, point := range points {
		s.wantRestore(first, point)
	}
}

// buildPreviousPackage does nothing if an earlier test has built the package. At most one of its callers may be a parallel test.
func buildPreviousPackage(t *testing.T, dir string) {
	path := filepath.Join(dir, previousPackage)
	if _, err := os.Stat(path); err == nil {
		return
	}
	source := t.TempDir()
	noError(t, harness.UnpackRelease(harness.Format5Release, source))
	mustRun(t, source, "make", "dist", "PLATFORMS=linux/"+runtime.GOARCH)
	noError(t, os.Rename(filepath.Join(source, "dist", previousPackage), path))
}

// deployPrevious follows the previous release's own deployment guide with its own tools, and adds an agent on db4. It leaves ada
// logged in, and bob logged out.
func (s site) deployPrevious() {
	s.do("admin", "dpkg --purge holdfast; cp /shared/"+previousPackage+" .; dpkg --install "+previousPackage)
	s.do("admin", "holdfast version", "holdfast "+previousVersion)
	s.deploy(s.page("operate/deploy.md"))
	g := s.page("operate/deploy.md")
	s.follow(replaced("app1", "db4", g.take(s.t, "Agents")...))
	s.logIn()
	s.follow(g.take(s.t, "The session preset"), "Set: POLICY PRESET express", "TOUCH 5%,local")
	s.do("admin", "redis-cli -h db1 POLICY SET sess: IDLE 1h FENCE 1h; redis-cli -h db1 SET "+bobsSession+"; redis-cli -h db1 DEL "+bobsKey)
}

// startDrill puts load on a host's agent. The function that it returns ends the drill, which must pass.
func (s site) startDrill(host, unit string) (end func()) {
	prefix := "holdfast:drill:" + unit + ":"
	s.do(host, "systemd-run --unit "+unit+" holdfast drill --nodes 127.0.0.1 --for 1h --prefix "+prefix)
	s.on[host].await("redis-cli --scan", prefix)
	return func() {
		s.wantServing()
		s.do(host, "systemctl stop "+unit+"; journalctl --sync; journalctl --output cat --unit "+unit, "PASS.")
	}
}

// wantRelease checks what the nodes and the agent on app1 run, and that they serve.
func (s site) wantRelease(release, clusterVersion string) {
	s.t.Helper()
	for _, name := range nodeHosts {
		s.on[name].await("holdfast status"+nodeConfig, healthyThree)
		s.do("admin", "redis-cli -h "+name+" INFO everything | grep version", "holdfast_version:"+release, "raft_cluster_version:"+clusterVersion)
	}
	s.do("app1", "/proc/$(systemctl show --value -p MainPID holdfast-agent)/exe version", "holdfast "+release)
	s.wantServing()
}

// wantNewInstallers checks that they refuse the previous release and an outdated folder, and that the hold-back has left no edit behind.
func (s site) wantNewInstallers() {
	s.do("db1", "mv db1 outdated")
	s.do("admin", "holdfast init --out shop --backup-s3-addressing path; scp -r shop/db1 db1:; scp -r shop/application db4:")
	s.do("db4", "! sh application/install.sh", "upgrade the package first")
	s.do("db1", "sh db1/install.sh", "Changed files: holdfast.conf.")
	s.do("db1", "! sh outdated/install.sh", "older")
}

// wantSessions checks that the policies stand, that ada's session is known, and that bob's logout holds.
func (s site) wantSessions(client, policies string) {
	s.t.Helper()
	s.do("admin", client+" POLICY LIST", policies)
	s.do("admin", client+" SET "+bobsSession+"; "+client+" GET "+bobsKey, "(nil)")
	s.do("admin", "until "+client+" SESSION COUNT ada; do sleep 1; done", "(integer) 1") // a new cluster version may index anew
}

// archive writes the name of a stage into a key, and returns an index after that write once the archive has it.
func (s site) archive(stage string) string {
	s.do("admin", "redis-cli -h db1 SET stage "+stage+"; redis-cli -h db1 GET stage")
	return s.awaitArchive()
}

// awaitArchive returns the index that db1 has applied, once the archive has it.
func (s site) awaitArchive() string {
	index := strings.TrimSpace(s.do("admin", "redis-cli -h db1 INFO raft | sed -n s/^raft_applied_index://p"))
	s.do("admin", "redis-cli -h db1 DEL no-such-key") // the archive ends at a client's write, and the index may be an internal entry's
	s.on["db1"].await("holdfast backups verify" + nodeConfig + " --until " + index)
	return index
}

// wantRestore starts a node from a backup and the archive up to a point.
func (s site) wantRestore(backup string, p restorePoint) {
	const client = "command redis-cli -e --no-raw --user operator"
	s.do("admin", "systemd-run --unit "+p.stage+" --working-directory /root holdfast serve --dir "+p.stage+s3Endpoint+
		" --backup-key-file shop/private/backup.key --backup-s3-keys-file shop/private/s3.env"+
		" --restore-from s3://backups/shop/"+backup+" --restore-until "+p.index)
	s.on["admin"].await("REDISCLI_AUTH=$(cat /root/shop/operator/operator.password) "+client+" GET stage", p.stage)
	s.wantSessions(client, p.policies)
	s.do("admin", "systemctl stop "+p.stage)
}
