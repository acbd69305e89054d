//go:build long

package setup

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func TestFoldersAndHostsOfRelease030(t *testing.T) {
	s := newSite(t)
	s.provide("next", suite.Binary)
	s.provide("holdfast", suite.Release(t, harness.Format5Release))
	s.deploy("--backup-to /mnt/backups")
	s.run("echo maxmemory 1gb >> " + etc("h2", "holdfast.conf"))
	s.run("cp -r shop old; cp -r shop lost; next init --out other --hosts h1,h2,h3; next init --out shop", "install.sh: replaced")
	s.wantRefusal("shop/h1", "h1", "upgrade the package")

	s.run("echo local-users none > " + etc("h9", "agent.conf.local")) // the package refuses to be upgraded without this
	s.provide("holdfast", suite.Binary)
	s.run(install("old/h1", "h1")+"; ssh h3 holdfast install /mnt/old/h3", "Changed files: none")
	s.wantRefusal("other/h1", "h1", "another cluster")
	s.wantRefusal("other/application", "h9", "another cluster")
	s.changePassword("shop", "application", "rotated")
	s.write("shop/private/cluster.secret", "a-secret-after-a-whole-rotation\n")
	s.follow("--out shop --renew", "h9")
	s.run("cat "+etc("h2", "holdfast.conf"), "maxmemory 1gb")
	s.wantSession()
	s.run("! ssh h1 holdfast install /mnt/old/h1", "older")
	s.run("rm -r lost/private; holdfast init --out lost --rebuild; cmp lost/h1/install.sh shop/h1/install.sh; cmp lost/h1/holdfast.conf old/h1/holdfast.conf")
}
