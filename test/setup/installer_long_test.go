//go:build long

package setup

import (
	"testing"
	"time"

	"holdfast/test/kit/harness"
)

func TestRenewalNeedsNoCmp(t *testing.T) {
	s := oneNode(t)
	s.run("holdfast init --out shop --renew; mkdir few; ln -s $(which dirname) /mnt/bin/holdfast /mnt/bin/systemctl few")
	s.run("ssh h1 PATH=/mnt/few /bin/sh /mnt/shop/h1/install.sh", "Changed files: node.crt.")
	s.run("cmp shop/h1/node.crt " + etc("h1", "node.crt"))
}

// An agent's unit hides a file with a mount, which ends when the file is replaced.
func TestSecretsStayHidden(t *testing.T) {
	s := oneNode(t)
	s.write("hosts/h1/etc/holdfast-agent.properties", "InaccessiblePaths=-/etc/holdfast/cluster.secret\n")
	s.run("ssh h1 'mount --bind /dev/null /etc/holdfast/cluster.secret; sleep 1h > /dev/null 2>&1 & echo $! > /var/lib/holdfast-agent.pid'")
	s.run("holdfast init --out shop --renew; " + install("shop/h1", "h1"))
	s.run("nsenter -m -t $(cat hosts/h1/lib/holdfast-agent.pid) test -c /etc/holdfast/cluster.secret")

	before := s.state("h1")
	s.run(install("shop/h1", "h1"), "Changed files: none")
	if s.state("h1") != before {
		t.Error("a repeated installation has replaced a file")
	}
	s.run("echo a-second-secret-that-is-long-enough >> shop/h1/cluster.secret; "+install("shop/h1", "h1"), "the agent on this host can read")
	s.run("echo a-third-secret-that-is-long-enough >> shop/h1/cluster.secret; holdfast init --out shop --renew")
	s.run(failAt("node.crt", "shop/h1", "h1")+" || true", "busy", "the agent on this host can read")
	s.run(`test -z "$(find hosts/h1/etc/holdfast -name '*.old' -perm /077)"`)
}

func TestReplacedBackupKeyIsKept(t *testing.T) {
	s := oneNode(t)
	s.run("holdfast init --out other --hosts h1,h2,h3; holdfast init --out shop --backup-to /mnt/b; " + install("shop/h1", "h1"))
	s.run("mv shop/private/backup.key first; cp other/private/backup.key shop/private; holdfast init --out shop", "lost a key")
	s.run(install("shop/h1", "h1") + "; cmp first " + etc("h1", "backup.key.old"))
}

// However a node names its directory, the installer finds it.
func TestNodeMadeByHand(t *testing.T) {
	s := newSite(t)
	s.startByHand("h1")
	s.run("holdfast init --out shop --hosts h1,h2,h3")
	s.write("hosts/h1/etc/node.env", "HOLDFAST_DIR=/var/lib/ssd/data\n")
	s.write("hosts/h1/etc/node.conf", "dir /var/lib/ssd/data\n")
	for _, c := range []struct{ settings, unit string }{
		{"", "Environment=A=b HOLDFAST_DIR=/var/lib/ssd/data"},
		{"", "EnvironmentFiles=/etc/node.env (ignore_errors=no)\nEnvironmentFiles=/etc/other (ignore_errors=yes)"},
		{"", "ExecStart={ path=/usr/bin/holdfast ; argv[]=/usr/bin/holdfast serve --dir /var/lib/ssd/data ; ignore_errors=no }"},
		{"", "ExecStart={ path=/usr/bin/holdfast ; argv[]=/usr/bin/holdfast --config=/etc/node.conf ; ignore_errors=no }"},
		{"dir ../ssd/data\nno such setting\n", ""},
		{"\ufeff DIR \"/var/lib/ssd/data/\"\r\n", ""},
	} {
		s.write(etc("h1", "holdfast.conf"), c.settings)
		s.write("hosts/h1/etc/holdfast.properties", c.unit)
		s.wantRefusal("shop/h1", "h1", "rename /var/lib/ssd/data")
	}
	s.run("mv hosts/h1/lib/ssd unmounted")
	s.wantRefusal("shop/h1", "h1", "would restart without it")
	s.run("mv unmounted hosts/h1/lib/ssd; cat shop/h1/cluster.secret >> " + etc("h1", "cluster.secret"))
	s.wantRefusal("shop/h1", "h1", "would restart without it")
}

// Hosts whose names differ only in their domain are told apart by their whole name, or by what the names resolve to.
func TestHostsInTwoDomains(t *testing.T) {
	s := newSite(t)
	s.run("holdfast init --out shop --hosts h1.a.test,h1.b.test,h1.c.test; ssh h1 true")
	const refused = "this host is h1.a.test"
	s.run("! ssh h1 'hostname h1.a.test; sh /mnt/shop/h1.b.test/install.sh'", refused)
	s.run("printf '10.0.0.1 h1.a.test\\n10.0.0.2 h1.b.test\\n' >> hosts/h1/etc/hosts")
	s.wantRefusal("shop/h1.b.test", "h1", refused)
	s.run(install("shop/h1.a.test", "h1"), "has started")
}

// The service's user may come from another source of NSS than /etc/passwd, for which a script in place of getent stands here.
func TestUserFromDirectory(t *testing.T) {
	s := newSite(t)
	s.run("holdfast init --out shop --hosts h1,h2,h3; ssh h9 true; sed -i /^holdfast/d hosts/h9/etc/passwd")
	s.wantRefusal("shop/application", "h9", "its user is missing")
	s.write("getent", "#!/bin/sh\necho 'holdfast:*:990:990:Holdfast:/:/bin/false'\n")
	s.run("chmod +x getent; mount --bind getent /usr/bin/getent; "+install("shop/application", "h9")+" www-data", "as the user holdfast", "has started")
}

func TestStepsOfLockOut(t *testing.T) {
	s := oneNode(t)
	old := s.read("shop/h1/cluster.secret")
	s.run("holdfast init --out shop --lock-out h3")
	fresh, users := s.read("shop/h1/cluster.secret"), s.read(etc("h1", "users.acl"))
	wantAfter := func(step, secrets string) {
		t.Helper()
		s.run("ssh h1 holdfast install --step " + step + " h1")
		if got := s.read(etc("h1", "cluster.secret")); got != secrets {
			t.Fatalf("after step %s: got the secrets %q, want %q", step, got, secrets)
		}
	}
	s.wantRefusal("shop/h1", "h1", "--step 1")
	s.run("! ssh h1 holdfast install --step 2 h1", "--step 1")
	s.run("! ssh h1 holdfast install --step 3 h1", "want 1 or 2")
	s.run("scp -r shop/h2 h2:; ! ssh h2 holdfast install --step 1 h2", "needs no steps")
	wantAfter("1", old+fresh)
	s.run("! cmp shop/h1/node.crt " + etc("h1", "node.crt"))
	s.wantRefusal("shop/h1", "h1", "--step 2")
	wantAfter("2", fresh+old)
	wantAfter("1", fresh+old)
	s.run("cmp shop/h1/node.crt " + etc("h1", "node.crt"))
	if s.read(etc("h1", "users.acl")) != users {
		t.Error("a step has installed the users")
	}

	s.run("echo '# mine' >> " + etc("h1", "users.acl"))
	s.run("! ssh h1 sh h1/install.sh", "still has replaced credentials")
	s.run("cd " + etc("h1", "") + "; mv users.acl.new users.acl; ssh h1 sh h1/install.sh")
	wantAfter("1", fresh)
	wantAfter("2", fresh)
}

func TestSocketGroup(t *testing.T) {
	s := newSite(t)
	s.run("holdfast init --out shop --hosts h1,h2,h3 --socket-group sessions; ssh h9 true", "unix:///run/holdfast-agent/agent.sock")
	s.wantRefusal("shop/application", "h9", "no such group")
	s.run("echo sessions:x:777: >> hosts/h9/etc/group")
	s.follow("--out shop --renew", "h9")
	s.run(install("shop/application", "h9"), "has started")
	const as, whoAmI = "ssh h9 setpriv --reuid 1000 --clear-groups --regid ", " redis-cli -s /run/holdfast-agent/agent.sock ACL WHOAMI"
	s.await(as+"777"+whoAmI, "application")
	s.run("! "+as+"1000"+whoAmI, "Permission denied")
	s.run("! ssh h9 redis-cli PING", "Connection refused")

	s.follow("--out shop --socket-group ''", "h9")
	s.await("ssh h9 redis-cli ACL WHOAMI", "application")
	s.run("test ! -e hosts/h9/etc/systemd/system/holdfast-agent.service.d/socket-group.conf")
}

func TestWrongFolders(t *testing.T) {
	s := oneNode(t)
	s.run("holdfast init --out other --hosts h1,h2,h3; holdfast init --out ips --hosts 10.0.0.4,10.0.0.2,10.0.0.3; ssh h2 true")
	s.wantRefusal("other/h1", "h1", "another cluster")
	s.wantRefusal("shop/h2", "h1", "install the folder h1")
	s.wantRefusal("shop/h3", "h2", "this host is h2")
	s.wantRefusal("ips/10.0.0.3", "h2", "this host is 10.0.0.2")
	s.wantRefusal("shop/application", "h1", "in use", "www-data")
	s.run("! ssh h1 holdfast install /mnt/shop/operator", "not the folder of one node")

	ca, err := harness.NewCA(s.dir, "ca")
	s.must(err)
	_, _, err = ca.Issue(s.path("expired"), "h1", -time.Hour)
	s.must(err)
	s.write("expired.conf", "tls-cert /mnt/expired.crt\ntls-key /mnt/expired.key\nannounce h2:6379\n")
	s.run("holdfast check --config expired.conf", "has expired", "not h2")
	for edit, want := range map[string]string{
		"cp /mnt/shop/h2/node.crt .":                                  "does not match",
		"cp /mnt/expired.crt node.crt; cp /mnt/expired.key node.key":  "has expired",
		"sed -i 's#^dir .*#dir /var/lib/holdfast/new#' holdfast.conf": "would restart without it",
		"echo HOLDFAST_DIR=/var/lib/holdfast/new > s3.env":            "would restart without it",
		"echo export AWS_SECRET_ACCESS_KEY=hush > s3.env":             "systemd would ignore line 1",
		"echo maxmemory plenty >> holdfast.conf":                      "/home/h1/holdfast.conf line",
		"cp /mnt/ips/10.0.0.2/node.[ck]* .":                           "would refuse",
		": > cluster.secret":                                          "no secret",
		": > node.manifest":                                           "damaged",
	} {
		s.run("rm -rf edited hosts/h1/home/h1; cp -r shop edited; cd edited/h1; " + edit)
		s.wantRefusal("edited/h1", "h1", want)
	}

	s.run("rm -r hosts/h1/home/h1; cp -r shop old; echo a-secret-after-a-whole-rotation > shop/private/cluster.secret")
	s.run("holdfast init --out shop", "refuse each other")
	s.run("export HOLDFAST_DIR=/nowhere HOLDFAST_ID=x; "+install("shop/h1", "h1"), "Changed files: cluster.secret.")
	s.wantRefusal("old/h1", "h1", "older")
	s.run("holdfast init --out old --renew; holdfast init --out old --renew")
	s.wantRefusal("old/h1", "h1", "outdated copy")

	s.run("ssh h1 'systemctl stop holdfast; mv /var/lib/holdfast /var/lib/kept; echo maxmemory 1gb >> /etc/holdfast/holdfast.conf'")
	s.run("holdfast init --out shop --restore-from /mnt/backups")
	s.wantRefusal("shop/h1", "h1", "would not restore")
	s.run("echo maxmemory 1gb >> shop/h2/holdfast.conf; holdfast init --out shop --restore-from /mnt/other")
	s.wantRefusal("shop/h2", "h2", "would not restore /mnt/other")
	s.run(install("other/h1", "h1")+"; cmp other/h1/holdfast.conf "+etc("h1", "holdfast.conf"), "cluster.secret.old", "has started")
}
