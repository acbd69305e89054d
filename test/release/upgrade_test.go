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
	"sync"
	"testing"

	"holdfast/cluster/storage"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const (
	previousVersion = "0.6.0"
	bobsKey         = "sess:bob0Y3hbmHLWqxybPxIz3Nf538b8pUF1" // has the SHAPE of Express
	bobsSession     = bobsKey + ` '{"cookie":{},"user":"bob"}' EX 86400`
	gracesKey       = "blog:sess:graceY3hbmHLWqxybPxIz3Nf538b8pUF"
	gracesSession   = gracesKey + ` '{"cookie":{},"user":"grace"}' EX 86400`
	listPolicies    = "redis-cli -h db1 POLICY LIST"
	asBlog          = "REDISCLI_AUTH=$(cat shop/private/blog.password) redis-cli --user blog -h db1 "
)

// takeUpgrade repeats each step on db1 for the other nodes, as the page tells its reader to.
func takeUpgrade(t *testing.T, g *guide) (prepare, upgrade, rollback, finish []step) {
	take := func(section string) (steps []step) {
		for _, st := range g.take(t, section) {
			steps = append(steps, st)
			if st.host == "db1" {
				steps = slices.Concat(steps, forHost("db2", st), forHost("db3", st))
			}
		}
		return steps
	}
	return take("Prepare an upgrade"), take("Upgrade from " + previousVersion), take("Hold-back and rollback"), take("Finish the upgrade")
}

// restorePoint is a stage of the upgrade in the archive.
type restorePoint struct{ stage, index, policies string }

// testUpgrade follows docs/operate/upgrade.md at a cluster that the previous release has set up, with policies, two applications, agents
// and an archive: an upgrade, its rollback, and the upgrade for good. A drill runs throughout at each application's
// agent. The one on app1 is upgraded and rolled back with the nodes, and the one on db4 is never upgraded. The shop
// runs as www-data, and must still serve its user after all hosts have rebooted.
func testUpgrade(t *testing.T, shared string) {
	t.Parallel()
	previousPackage := buildPackage(t, shared, previousVersion, harness.Format8Release)
	s := bootSite(t, shared)
	prepare, upgrade, rollback, finish := takeUpgrade(t, s.page("operate/upgrade.md"))
	s.deployPrevious(previousPackage)
	policies := s.do("admin", listPolicies)
	first := regexp.MustCompile(`holdfast-\S+\.age`).FindString(s.do("db1", "holdfast backups now"+nodeConfig))
	endShopsDrill := s.startDrill("app1", "shop")
	endBlogsDrill := s.startDrill("db4", "blog")

	var points []restorePoint
	reach := func(stage, release, version string) (index string) {
		s.wantRelease(release, version)
		s.wantSessions("redis-cli -h db1", policies)
		s.do("db4", "redis-cli GET "+gracesKey, "grace")
		index = s.archive(stage)
		points = append(points, restorePoint{stage, index, policies})
		return index
	}
	const oldAgent = "another release than"
	previous, latest := fmt.Sprint(storage.LatestVersion-1), fmt.Sprint(storage.LatestVersion)
	reach("before", previousVersion, previous)
	s.do("admin", "cp /usr/bin/holdfast /root/old-holdfast; dpkg --install holdfast_"+releaseVersion+"_linux_"+runtime.GOARCH+".deb")
	s.follow(prepare)
	s.do("app1", "systemctl restart holdfast-agent") // the previous release starts with the new settings
	s.follow(upgrade, "when the version rises by itself")
	upgraded := reach("upgraded", releaseVersion, previous)
	s.on["admin"].await("holdfast status"+asOperator, "A rollback works until", oldAgent)
	s.do("admin", "./old-holdfast status", "older than the cluster")

	s.follow(rollback)
	reach("rolled-back", previousVersion, previous)
	s.do("db1", "holdfast backups verify"+nodeConfig+" --until "+upgraded) // the old binary reads the new one's archive
	s.do("db1", "sh db1/install.sh", "Changed files: none")

	s.follow(upgrade, "when the version rises by itself")
	s.follow(finish, oldAgent)
	if keys := s.do("admin", asBlog+"--scan", gracesKey); strings.Count(keys, "sess:") != 1 {
		t.Errorf("the blog sees other sessions than its own:\n%s", keys)
	}
	policies = s.do("admin", listPolicies, "{32}", "5%,local", "idle", "unread")
	reach("finished", releaseVersion, latest)
	endShopsDrill()
	endBlogsDrill()
	for _, name := range append(slices.Clone(nodeHosts), "app1") {
		s.on[name].reboot()
		s.wantServing()
	}
	s.on["app1"].run("! setpriv --reuid 4242 redis-cli -e DBSIZE", "DENIED")
	s.wantNewInstallers()

	for _, point := range points {
		s.wantRestore(first, point)
	}
}

var buildingPackage sync.Mutex

// buildPackage builds the Debian and RPM packages of an earlier release into a directory, unless they are there, and returns the
// name of the former.
func buildPackage(t *testing.T, dir, version, commit string) string {
	buildingPackage.Lock()
	defer buildingPackage.Unlock()
	name := "holdfast_" + version + "_linux_" + runtime.GOARCH + ".deb"
	if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
		return name
	}
	source := t.TempDir()
	noError(t, harness.UnpackRelease(commit, source))
	mustRun(t, source, "make", "dist", "PLATFORMS=linux/"+runtime.GOARCH)
	for _, file := range []string{name, strings.TrimSuffix(name, "deb") + "rpm"} {
		noError(t, os.Rename(filepath.Join(source, "dist", file), filepath.Join(dir, file)))
	}
	return name
}

// deployPrevious follows the previous release's own manual with its own tools, and adds the application blog with an agent on db4. It
// leaves ada logged in at the shop, grace logged in at the blog, and bob logged out.
func (s site) deployPrevious(deb string) {
	s.do("admin", "dpkg --purge holdfast; cp /shared/"+deb+" .; dpkg --install "+deb)
	s.do("admin", "holdfast version", "holdfast "+previousVersion)
	s.deploy(s.page("operate/deploy.md"))
	s.follow(s.page("operate/security.md").take(s.t, "Passwords and users"))
	g := s.page("operate/deploy.md")
	s.follow(replaced("application", "blog", replaced("app1", "db4", g.take(s.t, "Agents")...)...))
	s.logIn()
	s.do("db4", "redis-cli SET "+gracesSession)
	s.follow(g.take(s.t, "The session policies"), "Set: POLICY PRESET express", "blog:sess:", "TOUCH 5%,local")
	s.do("admin", "redis-cli -h db1 POLICY SET sess: IDLE 1h FENCE 1h; redis-cli -h db1 SET "+bobsSession+"; redis-cli -h db1 DEL "+bobsKey)
}

// startDrill puts load on a host's agent, with keys that begin with an application's name. The function that it returns ends the
// drill, which must pass.
func (s site) startDrill(host, application string) (end func()) {
	prefix := application + ":drill:"
	s.do(host, "systemd-run --unit drill holdfast drill --nodes 127.0.0.1 --for 1h --prefix "+prefix)
	wait.For(s.t, func() error {
		keys, err := s.try(at("admin", "redis-cli -h db1 --scan"))
		return containsAll(keys, err, prefix)
	})
	return func() {
		s.wantServing()
		s.do(host, "systemctl stop drill; journalctl --sync; journalctl --output cat --unit drill", "PASS.")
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

// wantNewInstallers checks that they work with the previous release and refuse an outdated folder.
func (s site) wantNewInstallers() {
	s.do("db1", "mv db1 outdated")
	s.do("admin", "holdfast init --out shop --backup-s3-addressing path; scp -r shop/db1 db1:; scp -r shop/blog db4:")
	s.do("db4", "! sh blog/install.sh www-data", "upgrade the package first")
	s.do("db4", "sh blog/install.sh", "Changed files: none")
	s.do("db1", "sh db1/install.sh", "Changed files: users.acl holdfast.conf.")
	s.do("db1", "! sh outdated/install.sh", "older")
}

// wantSessions checks that the policies stand, that the sessions of ada and grace are known, and that bob's logout holds.
func (s site) wantSessions(client, policies string) {
	s.t.Helper()
	s.do("admin", client+" POLICY LIST", policies)
	s.do("admin", client+" SET "+bobsSession+"; "+client+" GET "+bobsKey, "(nil)")
	s.do("admin", "until "+client+" SESSION COUNT ada; do sleep 1; done", "(integer) 1") // a new cluster version may index anew
	s.do("admin", client+" SESSION COUNT grace", "(integer) 1")
}

// archive writes the name of a stage into a key, and returns an index after that write once the archive has it.
func (s site) archive(stage string) string {
	s.do("admin", "redis-cli -h db1 SET stage "+stage+"; redis-cli -h db1 GET stage")
	return s.awaitArchive()
}

// awaitArchive returns the highest index that a node has applied, once the archive has it. A follower may not have applied
// a write that it has answered.
func (s site) awaitArchive() string {
	const applied = "for h in db1 db2 db3; do redis-cli -h $h INFO raft; done | sed -n s/^raft_applied_index://p | sort -n | tail -1"
	index := strings.TrimSpace(s.do("admin", applied))
	s.do("admin", "redis-cli -h db1 DEL no-such-key") // the archive ends at a client's write, and the index may be an internal entry's
	s.on["db1"].await("holdfast backups verify" + nodeConfig + " --until " + index)
	return index
}

// wantRestore starts a node from a backup and the archive up to a point.
func (s site) wantRestore(backup string, p restorePoint) {
	const client = "command redis-cli -e --no-raw --user operator"
	s.do("admin", "systemd-run --unit "+p.stage+" --working-directory /root holdfast serve --dir "+p.stage+s3Endpoint+
		" --backup-key-file shop/private/backup.key --backup-s3-keys-file shop/private/s3.env"+
		" --acl-file shop/private/users.acl --requirepass $(cat shop/private/default.password)"+
		" --restore-from s3://backups/shop/"+backup+" --restore-until "+p.index)
	s.on["admin"].await("REDISCLI_AUTH=$(cat /root/shop/operator/operator.password) "+client+" GET stage", p.stage)
	s.wantSessions(client, p.policies)
	s.do("admin", "systemctl stop "+p.stage)
}
