//go:build long

package setup

import (
	"regexp"
	"strings"
	"testing"
)

func (s *site) wantSession() {
	s.Helper()
	s.run("ssh h9 systemctl restart holdfast-agent")
	s.await("ssh h9 redis-cli GET sess:1", "ada")
	s.await("holdfast status --config shop/operator/cluster.conf", "any 1 of the 3")
}

// changePassword edits the originals, as the manual does.
func (s *site) changePassword(out, user, password string) {
	s.run("cd " + out + "/private; echo " + password + " > " + user + ".password; hash=$(printf " + password + " | sha256sum | cut -c 1-64); " +
		`sed -i "/^user ` + user + ` /s/#[0-9a-f]*/#$hash/" users.acl`)
}

func TestRestoreOnOtherHosts(t *testing.T) {
	s := newSite(t)
	s.deploy("--backup-to /mnt/backups")
	s.run("REDISCLI_AUTH=$(cat shop/private/default.password) redis-cli -e -h h1 --tls --cacert shop/operator/ca.crt CONFIG SET requirepass forgotten")
	s.await("holdfast backups now --config shop/operator/cluster.conf")
	s.run("for host in h1 h2 h3; do ssh $host systemctl stop holdfast & done; wait")
	s.changePassword("shop", "application", "not-in-the-backup")
	s.changePassword("shop", "default", "never-removed") // the restore would drop the one that CONFIG SET has replaced
	s.run("! holdfast init --out shop --hosts h4,h5,h6", "--restore-from")
	s.follow("--out shop --hosts h4,h5,h6 --restore-from /mnt/backups", "h9")
	s.await("ssh h9 redis-cli GET sess:1", "ada")
	s.restoreAgain("h4 h5 h6")
	s.run("holdfast init --out shop --backup-to /mnt/other", "/mnt/backups -> /mnt/other")
	s.follow("--out shop --restore-from ''", "h9")
	s.wantSession()
}

// restoreAgain follows the advice for hosts that have data.
func (s *site) restoreAgain(hosts string) {
	report := s.run("holdfast init --out shop --restore-from /mnt/backups", "up to date", "to restore now")
	s.run("for host in " + hosts + "; do ssh $host '" + moveAside.FindStringSubmatch(report)[1] + " && ls /var/lib/holdfast.before-restore-*/node.json'; done")
	s.run(strings.Join(steps(report, "h9"), "\n"))
	s.await("ssh h9 redis-cli GET sess:1", "ada")
}

// The agent is never restarted, and only the new host gets its folder before the loss.
func TestAllDisksAreLostAfterAReplacement(t *testing.T) {
	s := newSite(t)
	s.deploy("--backup-to /mnt/backups")
	s.run("ssh h1 systemctl stop holdfast")
	if report := s.follow("--out shop --hosts h4,h2,h3", "h9"); strings.Count(report, "install.sh") != 1 {
		t.Errorf("other hosts than the new one need their folders:\n%s", report)
	}
	s.await("holdfast status --config shop/operator/cluster.conf", "any 1 of the 3")
	s.await("holdfast backups now --config shop/operator/cluster.conf")
	s.run("for host in h2 h3 h4; do ssh $host 'systemctl stop holdfast; rm -r /var/lib/holdfast' & done; wait")
	s.run("for host in h2 h3 h4; do ssh $host systemctl start holdfast & done; wait")
	s.await("cat hosts/h4/lib/holdfast.log", "holdfast init --out DIR")
	printed := regexp.MustCompile("`holdfast init --out DIR ([^`]*)`").FindStringSubmatch(s.read("hosts/h4/lib/holdfast.log"))
	s.follow("--out shop "+printed[1], "h9")
	s.await("ssh h9 redis-cli GET sess:1", "ada")
}

// A node that waits for its cluster with the wrong backup gets the right one, also if the operator has to put that into an edited file.
func TestRestoreIsCorrectedInAnEditedFile(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.run("holdfast backup --full right.rdb --config shop/operator/cluster.conf; cp right.rdb wrong.rdb; chmod 644 *.rdb")
	s.run("for host in h1 h2 h3; do ssh $host 'systemctl stop holdfast; rm -r /var/lib/holdfast' & done; wait")
	s.run("holdfast init --out shop --restore-from /mnt/wrong.rdb")
	s.run(install("shop/h2", "h2"))
	s.await("ssh h2 ls /var/lib/holdfast/node.json")
	s.run("sed -i 's/wrong.rdb/right.rdb/; $a max-clients 100' " + etc("h2", "holdfast.conf"))
	s.follow("--out shop --restore-from /mnt/right.rdb", "h9")
	s.wantSession()
}

func TestSecondApplication(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.run("REDISCLI_AUTH=$(cat shop/operator/operator.password) redis-cli -e -h h1 --user operator --tls --cacert shop/operator/ca.crt " +
		`POLICY PRESET express PATH user; ssh h9 "redis-cli -e SET sess:secret-id '{\"cookie\":{},\"user\":\"ada\"}'"`)
	s.follow("--out shop --application blog", "h8")
	s.await("ssh h8 redis-cli SET blog:sess:1 bob", "OK")
	s.run("ssh h8 redis-cli GET sess:1", "NOPERM")
	for _, command := range []string{"SCAN 0", "RANDOMKEY", "KEYS sess:*", "SESSION LIST ada", "SESSION REVOKE ada", "SESSION REVOKEALL",
		`EVAL "return redis.call('SCAN',0)" 0`, "PSUBSCRIBE __key*", "FLUSHDB"} {
		s.write("command", command+"\n")
		if said, _ := s.try("ssh h8 redis-cli < command"); strings.Contains(strings.ReplaceAll(said, "blog:sess:1", ""), "sess:") {
			t.Errorf("%s shows the blog %s", command, said)
		}
	}
	s.run("ssh h9 redis-cli GET sess:secret-id", "ada")
	s.wantRefusal("shop/blog", "h9", "send AUTH to that agent, as the user blog")
	s.run(`ssh h9 "REDISCLI_AUTH=$(cat shop/blog/blog.password) redis-cli --user blog GET blog:sess:1"`, "bob")

	s.run("rm shop/private/blog.password; sed -i /blog/d shop/private/users.acl")
	s.follow("--out shop", "h8")
	s.run("test ! -e shop/blog")
	s.await("! ssh h8 redis-cli -e GET blog:sess:1")
}

func TestLossOfPrivate(t *testing.T) {
	s := newSite(t)
	s.deploy("--backup-to /mnt/backups")
	s.await("holdfast backups now --config shop/operator/cluster.conf")
	s.run("rm -r shop/private; ! holdfast init --out shop --renew", "--rebuild")
	s.run("holdfast init --out shop --rebuild", "application/install.sh") // skipped, so the renewal has to repeat that step
	s.follow("--out shop --renew", "h9")
	s.run("for host in h1 h2 h3; do ssh $host systemctl restart holdfast; done")
	s.wantSession()
	s.await("holdfast backups verify /mnt/backups --backup-key-file shop/private/backup.key", "1 key")
}

func TestAllPasswordsAtOnce(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.run("cp shop/private/operator.password previous")
	for _, user := range []string{"default", "operator", "application"} {
		s.changePassword("shop", user, "new-for-"+user)
	}
	s.run("exec < previous\n" + strings.Join(steps(s.run("holdfast init --out shop"), "h9"), "\n"))
	s.wantSession()
}

func TestOtherPorts(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.follow("--out shop --hosts h1:7000,h2:7000,h3:7000", "h9")
	s.wantSession()
}
