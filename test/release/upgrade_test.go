//go:build long && linux

package release

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"holdfast/cluster/storage"
	"holdfast/test/kit/harness"
)

const (
	previousVersion = "0.2.0"
	previousPackage = "holdfast_" + previousVersion + "_linux_" + runtime.GOARCH + ".deb"
	bobsSession     = `sess:bob '{"cookie":{},"user":"bob"}' EX 86400`
)

func takeUpgrade(t *testing.T, g *guide) (upgrade, rollback, finish []step) {
	return g.take(t, "Upgrade from "+previousVersion+" to "+releaseVersion), g.take(t, "Hold-back and rollback"), g.take(t, "Finish the upgrade")
}

// testUpgrade follows docs/operate/upgrade.md with the packages of both releases, at a cluster with policies, agents and an archive:
// an upgrade that is held back, its rollback, and the upgrade for good. A drill runs throughout at an agent that is never upgraded.
func testUpgrade(t *testing.T, shared string) {
	t.Parallel()
	buildPackage(t, harness.Format4Release, previousPackage, shared)
	s := bootSite(t, shared)
	upgrade, rollback, finish := takeUpgrade(t, s.page("operate/upgrade.md"))
	s.deployPrevious()
	s.logIn()
	s.do("admin", `redis-cli -h db1 POLICY PRESET express PATH user; redis-cli -h db1 POLICY SET sess: TOUCH 5%,local IDLE 1h
		redis-cli -h db1 SET `+bobsSession+`; redis-cli -h db1 POLICY SET sess: FENCE 1h; redis-cli -h db1 DEL sess:bob`)
	policies := s.do("admin", "redis-cli -h db1 POLICY LIST")
	first := regexp.MustCompile(`holdfast-\S+\.age`).FindString(s.do("db1", "holdfast backups now"+nodeConfig))
	s.do("admin", "scp /usr/bin/holdfast db4:")
	s.do("db4", "systemd-run --unit drill /root/holdfast drill --nodes 127.0.0.1 --for 1h")
	s.on["db4"].await("redis-cli --scan", "holdfast:drill:")

	points := map[string]string{}
	reach := func(stage, release, version string) {
		for _, name := range nodeHosts {
			s.on[name].await("holdfast status"+nodeConfig, healthyThree)
			s.do("admin", "redis-cli -h "+name+" INFO everything | grep version", "holdfast_version:"+release, "raft_cluster_version:"+version)
		}
		s.on["app1"].await(browser, "ada")
		s.wantSessions("redis-cli -h db1", policies)
		points[stage] = s.archive(stage)
	}
	reach("before", previousVersion, "4")
	s.follow(upgrade)
	reach("held-back", releaseVersion, "4")
	s.follow(rollback)
	reach("rolled-back", previousVersion, "4")
	s.do("db1", "holdfast backups verify"+nodeConfig+" --until "+points["held-back"]) // the old program reads the new one's archive
	s.follow(upgrade)
	s.follow(finish[:3])
	latest := fmt.Sprint(storage.LatestVersion)
	s.do("admin", "for n in db1 db2 db3; do until redis-cli -h $n INFO raft | grep cluster_version:"+latest+"; do sleep 1; done; done")
	s.follow(finish[3:], "raft_members_holding_version:0")
	reach("upgraded", releaseVersion, latest)
	s.do("db4", "systemctl stop drill; journalctl --sync; journalctl --output cat --unit drill", "PASS.")

	for stage, index := range points {
		s.wantRestore(first, index, stage, policies)
	}
}

// buildPackage builds the package of a released commit.
func buildPackage(t *testing.T, commit, name, dir string) {
	source := t.TempDir()
	noError(t, harness.UnpackRelease(commit, source))
	mustRun(t, source, "make", "dist", "PLATFORMS=linux/"+runtime.GOARCH)
	noError(t, os.Rename(filepath.Join(source, "dist", name), filepath.Join(dir, name)))
}

// deployPrevious starts the nodes, and agents on app1 and db4. That release has no installer, and its agent no settings file.
func (s site) deployPrevious() {
	g := s.page("operate/deploy.md")
	s.do("admin", g.take(s.t, "The files")[0].command+s3Endpoint)
	s.follow(g.take(s.t, "The operator's shell"))
	install := func(host, folder, unit string) {
		s.do("admin", "scp -r /shared/"+previousPackage+" shop/"+folder+" "+host+":")
		s.do(host, "dpkg --install "+previousPackage+"; install -g holdfast -m 640 "+folder+"/* /etc/holdfast; systemctl enable --now "+unit)
	}
	for _, name := range nodeHosts {
		install(name, name, "holdfast")
	}
	s.on["db1"].await("holdfast status"+nodeConfig, healthyThree)
	s.do("admin", `printf 'HOLDFAST_%s\n' NODES=db1,db2,db3 USER=application PASSWORD_FILE=/etc/holdfast/application.password \
		TLS=true TLS_CA=/etc/holdfast/ca.crt > shop/application/agent.env`)
	install("app1", "application", "holdfast-agent")
	install("db4", "application", "holdfast-agent")
}

// wantSessions checks that the policies stand, that ada's session is known, and that bob's logout holds.
func (s site) wantSessions(client, policies string) {
	s.t.Helper()
	s.do("admin", client+" POLICY LIST", policies)
	s.do("admin", client+" SET "+bobsSession+"; "+client+" GET sess:bob", "(nil)")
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
	s.on["db1"].await("holdfast backups verify" + nodeConfig + " --until " + index)
	return index
}

// wantRestore starts a node from a backup and the archive up to an index.
func (s site) wantRestore(backup, index, stage, policies string) {
	const client = "command redis-cli -e --no-raw --user operator"
	s.do("admin", "systemd-run --unit "+stage+" --working-directory /root holdfast serve --dir "+stage+s3Endpoint+
		" --backup-key-file shop/private/backup.key --backup-s3-keys-file shop/private/s3.env"+
		" --restore-from s3://backups/shop/"+backup+" --restore-until "+index)
	s.on["admin"].await("REDISCLI_AUTH=$(cat /root/shop/operator/operator.password) "+client+" GET stage", stage)
	s.wantSessions(client, policies)
	s.do("admin", "systemctl stop "+stage)
}
