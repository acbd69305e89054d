package setup

import (
	"fmt"
	"testing"
)

// wantAccounts restarts the agent on h9, and checks which of the accounts 33 and 40 it serves.
func (s *site) wantAccounts(admitted map[int]bool) {
	s.Helper()
	s.run("ssh h9 systemctl restart holdfast-agent")
	for _, id := range []int{33, 40} {
		want := "DENIED"
		if admitted[id] {
			want = "ada"
		}
		s.await(fmt.Sprintf("ssh h9 setpriv --reuid %d --regid %[1]d --clear-groups %s GET sess:1 || true", id, "/mnt/bin/redis-cli"), want)
	}
}

func TestInstallerTakesTheAccounts(t *testing.T) {
	s := newSite(t)
	s.provideClient()
	s.deploy("")
	s.wantAccounts(map[int]bool{33: true})
	s.follow("--out shop --hosts h1,h2,h3,h4", "h9")
	s.run(install("shop/application", "h9"), "besides root and its own: www-data.", "Changed files: agent.conf.\n")
	s.run("ssh h9 sh application/install.sh", "besides root and its own: www-data.", "Changed files: none")
	s.run("ssh h9 sh application/install.sh @jobs", "its own: @jobs.", "Changed files: agent.conf.local", "restart")
	s.wantAccounts(map[int]bool{40: true})
	s.run("ssh h9 sh application/install.sh 33 cron", "its own: 33,cron.")
	s.wantAccounts(map[int]bool{33: true, 40: true})
	s.run("ssh h9 holdfast check", "The agent can start")
}

func TestInstallerRefusesWrongAccounts(t *testing.T) {
	s := newSite(t)
	s.run("holdfast init --out shop --hosts h1,h2,h3; ssh h9 true")
	s.wantRefusal("shop/application", "h9", "name its account")
	s.wantRefusal("shop/application", "h9", "wwwdata", "www-data", "wwwdata")
	s.wantRefusal("shop/application", "h9", "@staff", "@staff")
	s.wantRefusal("shop/application", "h9", "is not an account", "a:b")
	s.wantRefusal("shop/h1", "h9", "a node needs no accounts", "www-data")
	s.run(install("shop/application", "h9")+" none", "has started")
	s.run("echo HOLDFAST_LOCAL_USERS=cron >> " + etc("h9", "agent.env"))
	s.wantRefusal("shop/application", "h9", "would override these accounts", "www-data")
	s.run(install("shop/application", "h9"), "its own: cron.")
}

// provideClient copies redis-cli to where every account can run it.
func (s *site) provideClient() {
	s.run(`cp "$(command -v redis-cli)" bin/`)
}
