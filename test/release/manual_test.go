//go:build long && linux

package release

import (
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
)

// manual is a site with the steps of all pages, by the path below docs/.
type manual struct {
	site
	pages map[string]*guide
}

// testManual runs the commands of the manual at the cluster of the deployment guide. A section that needs a particular situation gets
// it here. Any other, also a new one, is a daily task: it must work at a healthy cluster, and leave it healthy and its user logged in.
func testManual(t *testing.T, shared string) {
	t.Parallel()
	m := manual{bootSite(t, shared), map[string]*guide{}}
	names, err := fs.Glob(os.DirFS(m.path("admin", manualDir)), "*/*.md")
	noError(t, err)
	for _, name := range names {
		m.pages[name] = m.page(name)
	}
	node := m.deploy(m.pages["operate/deploy.md"])
	m.testMigration()
	m.logIn()
	m.follow(m.take("operate/deploy.md", "The session policies"))
	m.pages["operate/deploy.md"].steps = nil      // see testDeployment
	m.pages["operate/stolen-host.md"].steps = nil // see TestStolenHost in test/setup
	takeUpgrade(t, m.pages["operate/upgrade.md"]) // see testUpgrade

	m.testDrills()
	m.testUndo()
	m.testEndOfAllSessions()
	recovery, restore := m.take("operate/recover.md", "Procedure"), m.take("operate/backup.md", "Restore")
	for _, name := range names {
		for page := m.pages[name]; len(page.steps) > 0; {
			m.follow(page.take(t, page.steps[0].section))
			m.wantServing()
		}
	}
	m.testRecovery(recovery, node)
	m.testRestore(restore, node)
}

func (m manual) take(page, section string) []step {
	m.t.Helper()
	return m.pages[page].take(m.t, section)
}

func (s site) wantServing() {
	s.t.Helper()
	s.on["admin"].await("holdfast status"+asOperator, "Healthy", "any 1 of the")
	s.on["app1"].await(browser, "ada")
}

// testMigration imports from a Redis, and then moves in from it, back and in again. That Redis loses its keys once on the way.
func (m manual) testMigration() {
	const page, old = "guide/migrate.md", "redis-cli -e --no-auth-warning -h old -a PASSWORD "
	admin := m.on["admin"]
	for _, host := range m.on {
		host.run("echo " + admin.IP + " old >> /etc/hosts")
	}
	m.serve("admin", exec.Command("redis-server", "--requirepass", "PASSWORD", "--dir", m.t.TempDir()))
	admin.await(old + "MSET cart book mail ada")
	admin.run(old + "--rdb /root/dump.rdb")
	m.follow(m.take(page, "Import")[:2], "2 taken") // the other two need the stores of test/imports
	m.do("admin", "redis-cli -h db1 FLUSHALL")

	m.follow(m.take(page, "Before you begin"))
	in := m.take(page, "Procedure")
	start := slices.IndexFunc(in, func(s step) bool { return s.command == "holdfast migrate start" })
	prepare, move, finish := in[:start], in[start:start+3], in[start+3:]
	prepare[0].command = "! " + prepare[0].command // the page shows an obstacle
	m.follow(prepare, "obstacles found: 1")
	m.follow(move[:1])
	admin.run(old + "FLUSHALL")
	m.follow(m.take(page, "Safety checks"))
	m.follow(move[1:])
	m.do("app1", "redis-cli APPEND cart s")
	m.follow(m.take(page, "Roll back"))
	admin.run(old+"GET cart", "books")
	m.follow(slices.Concat(move, finish))
	m.do("app1", "redis-cli GET cart", "books")
}

// testDrills shortens the drills, and leaves out the last one, which needs ssh.
func (m manual) testDrills() {
	const page = "operate/failover.md"
	drills := append(m.take(page, "A deployed cluster"), m.take(page, "Letting the drill make the faults")[0])
	m.follow(replaced("--for 5m", "--for 10s", drills...), "PASS.")
}

func (m manual) testUndo() {
	m.do("admin", "holdfast backups now; redis-cli -h db1 FLUSHALL; redis-cli -h db1 SET cart pen; redis-cli -h db1 GET cart")
	m.awaitArchive()
	m.follow(m.take("operate/backup.md", "Undo a flush"))
	m.do("app1", "redis-cli GET cart", "pen")
	m.wantServing()
}

func (m manual) testEndOfAllSessions() {
	steps := m.take("guide/sessions.md", "End all sessions")
	m.follow(steps[:1])
	m.on["app1"].await(browser, "please log in")
	m.follow(steps[1:])
	m.on["app1"].await(browser+" --data user=ada", "welcome")
}

// lose leaves hosts as new ones would be.
func (m manual) lose(hosts ...string) {
	for _, host := range hosts {
		m.on[host].run("dpkg --purge holdfast; rm -rf /var/lib/holdfast /etc/holdfast /root/" + host)
	}
}

func (m manual) testRecovery(steps, node []step) {
	examine, confirm, backUp := steps[:3], steps[3:len(steps)-1], steps[len(steps)-1:]
	m.lose("db1", "db2")
	id := regexp.MustCompile(`\b[0-9a-f]{32}\b`)
	report := m.follow(examine)
	m.follow(replaced(id.FindString(confirm[0].command), id.FindString(report), confirm...))
	m.on["app1"].await(browser, "ada")
	mustRun(m.t, "", "cp", m.path("db3", "/etc/holdfast/cluster.secret"), m.path("admin", "/root/shop/private"))
	m.do("admin", "holdfast init --out shop")
	m.follow(slices.Concat(node, forHost("db2", node...)))
	m.on["admin"].await("holdfast member list"+asOperator+" | grep -cE '(leader|voter) +up'", "3")
	m.follow(backUp, "verified")
	m.wantServing()
}

func (m manual) testRestore(steps, node []step) {
	m.lose(nodeHosts...)
	steps[0].command += s3Endpoint
	m.follow(steps[:2])
	for _, name := range nodeHosts {
		m.follow(forHost(name, node...))
	}
	m.on["app1"].await(browser, "ada")
	m.follow(steps[2:], "verified")
	m.wantServing()
}
