package setup

import (
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// oneNode sets up h1 as the first node of the cluster shop.
func oneNode(t *testing.T) *site {
	s := newSite(t)
	s.run("holdfast init --out shop --hosts h1,h2,h3; "+install("shop/h1", "h1"), "has started", "holdfast.conf.old")
	return s
}

func TestWrongFolders(t *testing.T) {
	s := oneNode(t)
	s.run("holdfast init --out other --hosts h1,h2,h3; holdfast init --out ips --hosts 10.0.0.4,10.0.0.2,10.0.0.3; ssh h2 true")
	s.wantRefusal("other/h1", "h1", "another cluster")
	s.wantRefusal("shop/h2", "h1", "install the folder h1")
	s.wantRefusal("shop/h3", "h2", "this host is h2")
	s.wantRefusal("ips/10.0.0.3", "h2", "this host is 10.0.0.2")
	s.wantRefusal("shop/application", "h1", "in use")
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

// failAt returns the script of an installation that cannot replace one file, because that is a mount point.
func failAt(file, folder, host string) string {
	return strings.Replace(install(folder, host), " sh ", " 'mount --bind /etc/holdfast/"+file+" /etc/holdfast/"+file+";' sh ", 1)
}

func TestFailureAtEachFile(t *testing.T) {
	s := oneNode(t)
	for _, name := range need.Cases(1, "node.manifest", "node.crt", "node.key", "holdfast.conf") {
		for _, file := range []string{name, ".installed/" + name} {
			s.run("rm shop/private/node-h1.key; holdfast init --out shop --backup-to /mnt/b$$")
			if said, err := s.try(failAt(file, "shop/h1", "h1")); err == nil || !strings.Contains(said, "busy") {
				t.Fatalf("%s: %v: %s", file, err, said)
			}
			s.run("ssh h1"+checkNode, "The node can start")
		}
	}
	const isInstalled = "for file in node.key node.crt holdfast.conf; do cmp shop/h1/$file hosts/h1/etc/holdfast/$file; done"
	s.run(install("shop/h1", "h1") + "; " + isInstalled)

	s.run("cp -r shop next; rm next/private/node-h1.key; holdfast init --out next; ssh h1 'systemctl stop holdfast; touch /etc/holdfast.fails'")
	s.run("! ssh h1 sh /mnt/next/h1/install.sh", "did not start")
	s.run(isInstalled)
}
