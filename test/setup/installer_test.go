package setup

import (
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// oneNode sets up h1 as the first node of the cluster shop.
func oneNode(t *testing.T) *site {
	s := newSite(t)
	s.run("holdfast init --out shop --hosts h1,h2,h3; "+install("shop/h1", "h1"), "has started", "holdfast.conf.old")
	return s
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
