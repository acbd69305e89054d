//go:build long && linux

package release

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// deploy follows the deployment guide up to a healthy cluster with an agent. It returns the steps that set up db1.
func (s site) deploy(g *guide) []step {
	t := s.t
	files, node, agent := g.take(t, "The files"), g.take(t, "Three nodes"), g.take(t, "Agents")
	if len(files) != 1 || len(node) > 3 || len(agent) > 3 {
		t.Errorf("the guide promises one init, and three commands for each host: %v %v %v", files, node, agent)
	}
	files[0].command += s3Endpoint
	s.follow(files, "redis://127.0.0.1:6379")
	for _, name := range nodeHosts {
		s.follow(forHost(name, node...))
	}
	s.follow(agent)
	s.follow(g.take(t, "The operator's shell"))
	s.on["admin"].await("holdfast status"+asOperator, healthyThree)
	s.on["admin"].await("holdfast status"+asOperator+" | grep -cE '/[0-9]+ MiB'", "3") // the leader sets maxmemory a moment later
	s.follow(g.take(t, "Status"), healthyThree)
	return node
}

// testDeployment runs every command of docs/operate/deploy.md.
func testDeployment(t *testing.T, shared string) {
	s := bootSite(t, shared)
	admin, app := s.on["admin"], s.on["app1"]
	g := s.page("operate/deploy.md")
	node := s.deploy(g)
	s.logIn()
	s.follow(g.take(t, "The application"), "sess:")
	s.follow(g.take(t, "The session policies"), "Set: POLICY PRESET express PATH user", "knows 1 session of 1 user")
	s.follow(g.take(t, "Backups"), ".rdb.age", "verified", "1 key")
	s.follow(g.take(t, "Monitoring"), `level="ok"`)
	admin.run("cp -r /root/shop/monitoring /tmp; cd /tmp/monitoring; cp /usr/share/holdfast/alerts.yml .; promtool check config prometheus.yml")
	s.wantFaultlessStarts()
	s.testContainer(g.take(t, "An application in a container"))
	s.wantClosedDoors()
	s.testLaterChanges(g.take(t, "Later changes"), node)
	admin.run("holdfast drill --for 10s --handover"+asOperator, "PASS.")
	s.testDrill(g.take(t, "A failover test"))
	app.run(browser, "ada")
	s.testSocketGroup()
	if len(g.steps) > 0 {
		t.Errorf("no test runs %v", g.steps)
	}
}

// testSocketGroup checks that the agent's unit can give its socket to the group of init --socket-group.
func (s site) testSocketGroup() {
	app := s.on["app1"]
	app.run("groupadd sessions; useradd --groups sessions member; useradd other")
	s.do("admin", "holdfast init --out shop --socket-group sessions; scp -r shop/application app1:")
	s.do("app1", "sh application/install.sh; systemctl restart holdfast-agent")
	const whoAmI = " --regid 65534 --init-groups " + agentClient + " ACL WHOAMI"
	app.run("setpriv --reuid member"+whoAmI, "application")
	app.run("! setpriv --reuid other"+whoAmI, "Permission denied")
	app.run("! redis-cli PING", "Connection refused")
}

// wantFaultlessStarts allows only the warning that these machines keep their files in memory.
func (s site) wantFaultlessStarts() {
	isWarning, isOfMachine := regexp.MustCompile(`"level":"(WARN|ERROR)"`), regexp.MustCompile(`unsupported file system`)
	for _, name := range append(nodeHosts, "app1") {
		log := s.on[name].run("journalctl --output cat --unit 'holdfast*'")
		if starts := strings.Count(log, `"msg":"serving"`); starts != 1 {
			s.t.Errorf("%s has started %d times", name, starts)
		}
		for line := range strings.Lines(log) {
			if isWarning.MatchString(line) && !isOfMachine.MatchString(line) {
				s.t.Errorf("%s: %s", name, line)
			}
		}
	}
}

func (s site) wantClosedDoors() {
	app := s.on["app1"]
	app.run("! redis-cli -e -h db1 PING")
	app.run("redis-cli -h db1 --tls --cacert /etc/holdfast/ca.crt GET k", "NOAUTH")
	app.run("redis-cli FLUSHALL", "NOPERM")
	app.run("! setpriv --reuid 4242 redis-cli -e DBSIZE", "DENIED", "/etc/holdfast/agent.conf.local")
	for _, m := range []machine{app, s.on["db1"]} {
		if open := m.run("find /etc/holdfast -maxdepth 1 -type f -perm /027 ! -name '*.crt'"); open != "" {
			s.t.Errorf("others have access to %s", open)
		}
	}
}

// testLaterChanges renews the certificates and adds a host, and makes the mistakes that lie near.
func (s site) testLaterChanges(steps, newNode []step) {
	admin, db1 := s.on["admin"], s.on["db1"]
	renew, install, grow := steps[:1], steps[1:3], steps[3:]
	db1.run("echo maxmemory 1gb >> /etc/holdfast/holdfast.conf")
	s.follow(renew)
	for _, name := range nodeHosts {
		s.follow(forHost(name, install...), "keeps running. Changed files: node.crt.")
		s.on[name].await("journalctl --unit holdfast", "files read again")
	}
	install[1].output = nil
	s.follow(install, "Changed files: none")
	s.follow(grow, "db4/install.sh")
	newNode = forHost("db4", newNode...)
	s.follow(newNode[:2])
	s.follow([]step{at("admin", "scp -r shop/db3 db4:"), at("db4", "hostname db4; ! sh db3/install.sh")}, "this host is db4")
	s.follow(newNode[2:], "has started")
	admin.await("holdfast status"+asOperator, "of the 4 voters can fail")
	s.follow(install, "was edited on this host")
	db1.run("cat /etc/holdfast/holdfast.conf; grep join /etc/holdfast/holdfast.conf.new", "maxmemory 1gb", "db4")

	s.follow([]step{at("admin", "scp -r shop/db2 db1:"), at("db1", "! sh db2/install.sh")}, "another id")
	s.follow([]step{
		at("admin", "holdfast init --hosts db1,db2,db3 --out other"), at("admin", "scp -r other db1:"), at("db1", "! sh other/db1/install.sh"),
	}, "another secret")
	s.follow([]step{at("admin", "scp -r shop/application db1:"), at("db1", "! sh application/install.sh none")}, "in use")
	db1.run("sed -i 's/^listen .*/listen 127.0.0.1:6380/' /root/application/agent.conf; sh /root/application/install.sh none; redis-cli -p 6380 DBSIZE", "\n1\n")

	// The agent on the node's host sees no secret, even one that is replaced while it runs.
	db1.run("openssl rand -hex 16 >> /root/db1/cluster.secret; sh /root/db1/install.sh", "Changed files: cluster.secret.")
	db1.run(`test -z "$(nsenter --mount --target $(systemctl show --value --property MainPID holdfast-agent) \
		cat /etc/holdfast/cluster.secret /etc/holdfast/node.key 2>&1)"`)
}

// testDrill kills the leader as soon as the drill has written its keys.
func (s site) testDrill(steps []step) {
	status := s.on["admin"].run("holdfast status"+asOperator, " leads")
	leader := regexp.MustCompile(`(db\d) leads`).FindStringSubmatch(status)[1]
	verdict := make(chan error, 1)
	var out string
	go func() {
		var err error
		out, err = s.try(steps[0])
		verdict <- err
	}()
	s.on["app1"].await("redis-cli --scan | sed /:probe/d", "holdfast:drill:") // it writes the probe before it looks for the leader
	s.follow(forHost(leader, steps[1]))
	noError(s.t, <-verdict)
	s.t.Log(out)
	noError(s.t, containsAll(out, nil, "became the leader", "PASS."))
}

// testBackupDirectory sets up a node whose backups go to a directory, to which its unit must let it write.
func testBackupDirectory(t *testing.T, shared string) {
	m := bootMachines(t, 1, shared)[0]
	m.run(`cd /root; dpkg --install /shared/old/*.deb
		holdfast init --hosts 10.0.0.1:6380,10.0.0.2,10.0.0.3 --out shop --backup-to /mnt/nfs/shop
		sed -i -e /^join/d -e /^bootstrap-expect/d shop/10.0.0.1/holdfast.conf`)
	const install = "sh /root/shop/10.0.0.1/install.sh"
	m.run("! "+install, "mount its file system first")
	m.run("mkdir -p /mnt/nfs/shop; ! "+install, "cannot write")
	m.run("rmdir /mnt/nfs/shop; " + install)
	m.await("holdfast backups now --config /etc/holdfast/holdfast.conf", "verified")
	m.run("! HOLDFAST_NODES=10.0.0.2 HOLDFAST_PASSWORD=$(cat /root/shop/private/default.password) holdfast may-stop", "10.0.0.1")
	testCheckInSandbox(m)
}

// testCheckInSandbox has settings that are wrong only for the service: the check and the start must agree on them.
func testCheckInSandbox(m machine) {
	const check = "holdfast check --config /etc/holdfast/holdfast.conf"
	m.run(`cd /etc/holdfast; cp holdfast.conf /root/good; cp node.crt /home; cp node.crt /tmp; install -m 600 node.key root.key
		ln -s /home/node.crt link.crt; install -d -o holdfast /var/data`)
	for line, want := range map[string]string{
		"tls-cert /home/node.crt": "hides", "tls-cert /tmp/node.crt": "hides", "tls-cert /etc/holdfast/link.crt": "hides",
		"tls-key /etc/holdfast/root.key": "permission denied", "dir /var/data": "ReadWritePaths",
	} {
		m.run(fmt.Sprintf("sed 's#^%s .*#%s#' /root/good > /etc/holdfast/holdfast.conf", strings.Fields(line)[0], line))
		m.run("! "+check, want)
		m.run("! systemctl restart holdfast")
	}
	m.run("sed 's#^dir .*#dir /mnt/nfs/shop/data#' /root/good > /etc/holdfast/holdfast.conf; " + check + "; systemctl restart holdfast")
}
