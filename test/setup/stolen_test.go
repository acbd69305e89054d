//go:build long

package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

const (
	asOperator   = " --config shop/operator/cluster.conf"
	operatorsCLI = "REDISCLI_AUTH=$(cat shop/operator/operator.password) redis-cli -e -h h1 --user operator --tls --cacert shop/operator/ca.crt "
)

// stolenHostCommands returns the commands of the manual's page, with the site's host names.
func stolenHostCommands(t *testing.T) (commands []string) {
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs/operate/stolen-host.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, found := range regexp.MustCompile(`(?m)^    admin\$ (.*)`).FindAllStringSubmatch(string(page), -1) {
		commands = append(commands, regexp.MustCompile(`\bdb(\d)`).ReplaceAllString(found[1], "h$1"))
	}
	return commands
}

// Each lock-out of the manual runs while the application works, and while the thief uses the files of the stolen host.
func TestStolenHost(t *testing.T) {
	commands := stolenHostCommands(t)
	check := commands[len(commands)-1]
	for _, command := range commands[:len(commands)-1] {
		folder := regexp.MustCompile(`--lock-out (\w+)`).FindStringSubmatch(command)[1]
		t.Run(folder, func(t *testing.T) {
			s := newSite(t)
			s.deploy("--backup-to /mnt/backups")
			s.run(operatorsCLI + "RENAME sess:1 owner; " + operatorsCLI + "POLICY PRESET express PATH user")
			thief := s.steal(folder)
			s.mark("before")
			thief.wantToSee("before")
			oldBackup := s.backUp()
			wantNoError := s.runApplication()

			report := s.run(command)
			t.Log(report)
			s.run("cat shop/operator/ca.crt >> loot/ca.crt") // a CA's certificate is public
			s.takeSteps(steps(report, "h9"))
			s.run("sleep 5")
			s.mark("after")
			thief.connect()
			s.mark("afterwards")
			s.await(check, "Healthy", "any 1 of the 3")
			wantNoError()
			thief.wantShutOut("after")
			s.run("holdfast backups verify "+oldBackup+" --backup-key-file shop/private/backup.key", "2 keys")

			s.run(regexp.MustCompile(`(?m)^  (\S.* REVOKEALL)$`).FindStringSubmatch(report)[1])
			s.run("ssh h9 redis-cli EXISTS sess:before", "0")
		})
	}
}

// takeSteps runs printed steps, none of which may warn.
func (s *site) takeSteps(commands []string) {
	s.Helper()
	for _, command := range commands {
		if said := s.run(command); strings.Contains(said, "Warning") {
			s.Errorf("%s:\n%s", command, said)
		}
	}
}

// mark writes a session through the application's agent, and announces it.
func (s *site) mark(word string) {
	s.Helper()
	s.write("commands", fmt.Sprintf("SET sess:%s '{\"cookie\":{},\"user\":\"ada\"}'\nPUBLISH logins sess:%[1]s\n", word))
	s.run("ssh h9 redis-cli < commands", "OK")
	s.run(operatorsCLI + "EXISTS sess:" + word) // MONITOR shows only a node's own clients
}

// backUp returns the path of a new backup.
func (s *site) backUp() string {
	s.await("holdfast backups now" + asOperator + " > backup-name")
	name, _, _ := strings.Cut(s.read("backup-name"), ",")
	return "/mnt/backups/" + name
}

// background runs a script on a host until the site ends.
func (s *site) background(host, script, log string) {
	s.write(log+".sh", script)
	s.run("ssh " + host + " true; ssh " + host + " sh /mnt/" + log + ".sh >> " + log + " 2>&1 < /dev/null &")
}

// runApplication counts on one connection to the agent. The returned function wants that it has had every reply.
func (s *site) runApplication() (wantNoError func()) {
	s.background("h9", "redis-cli -e -r -1 -i 0.02 INCR visits; echo disconnected", "application.log")
	return func() {
		log := s.read("application.log")
		replies := strings.Fields(log[:strings.LastIndex(log, "\n")+1])
		for i, reply := range replies {
			if reply != fmt.Sprint(i+1) {
				s.Fatalf("after %d writes, the application got %q", i, replies[i:min(i+20, len(replies))])
			}
		}
		s.await("test $(wc -l < application.log) -gt " + fmt.Sprint(len(replies)))
		s.Logf("the application has made %d writes", len(replies))
	}
}

// thief has only the files of one host, in loot/, and works on h8. A stolen node keeps running.
type thief struct {
	*site
	isNode bool
	logins map[string]string // passwords by user
	agents int
	logs   []string // of the connections that wait for sessions
}

func (s *site) steal(folder string) *thief {
	t := &thief{site: s, isNode: folder == "h3", logins: map[string]string{}}
	from := map[string]string{"h3": etc("h3", ""), "application": etc("h9", "")}[folder]
	if from == "" {
		from = "shop/" + folder
	}
	s.run("cp -r " + from + " loot; cp shop/operator/ca.crt loot")
	files, _ := filepath.Glob(s.path("loot/*.password"))
	for _, file := range files {
		t.logins[strings.TrimSuffix(filepath.Base(file), ".password")] = strings.TrimSpace(s.read("loot/" + filepath.Base(file)))
	}
	if found := regexp.MustCompile(`(?m)^requirepass (.*)`).FindStringSubmatch(s.read("loot/holdfast.conf")); found != nil {
		t.logins["default"] = found[1]
	}
	delete(t.logins, "monitoring") // it sees no sessions in any case
	if password := t.logins["operator"]; password != "" {
		t.logins["default"] = strings.TrimSpace(s.read("shop/private/default.password")) // a node of 0.6.0 tells it to an operator
		s.run(operatorsCLI + "ACL SETUSER backdoor on '>open' '~*' '&*' +@all; " + operatorsCLI + "ACL SETUSER application '>second'")
		t.logins["backdoor"], t.logins["application"] = "open", "second"
	}
	t.connect()
	return t
}

// connect waits for sessions with each login, at two nodes and at a new agent of the thief's own.
func (t *thief) connect() {
	for user, password := range t.logins {
		t.agents++
		port := 7000 + t.agents
		t.background("h8", fmt.Sprintf("holdfast agent --listen 127.0.0.1:%d --nodes h1,h2,h3 --tls --tls-ca /mnt/loot/ca.crt --user %s --password %s",
			port, user, password), fmt.Sprint("agent", port))
		t.await(fmt.Sprint("cat agent", port), `"serving"`)
		login := fmt.Sprintf(" --tls --insecure --no-auth-warning --user %s --pass %s", user, password)
		for _, way := range []string{"-h h1" + login, "-h h2" + login, fmt.Sprint("-p ", port)} {
			commands := []string{"SUBSCRIBE logins", "-r -1 -i 0.5 SCAN 0 COUNT 100"}
			if user != "application" && strings.HasPrefix(way, "-h h1") {
				commands = append(commands, "MONITOR")
			}
			for _, command := range commands {
				log := fmt.Sprint("thief", len(t.logs))
				t.logs = append(t.logs, log)
				t.background("h8", "redis-cli "+way+" "+command, log)
			}
		}
	}
}

// wantToSee shows that the thief's connections work, so that their silence means something later.
func (t *thief) wantToSee(word string) {
	for _, log := range t.logs {
		t.await(operatorsCLI + "PUBLISH logins sess:" + word + "; grep -q sess:" + word + " " + log)
	}
	if t.isNode {
		t.await("grep -rq sess:" + word + " hosts/h3/lib/holdfast")
	}
}

func (t *thief) wantShutOut(word string) {
	if t.read("loot/cluster.secret") != "" {
		t.wantNoNode(word)
	}
	if t.read("loot/backup.key") != "" {
		t.run("! holdfast backups verify "+t.backUp()+" --backup-key-file loot/backup.key", "key")
	}
	for _, log := range t.logs {
		if strings.Contains(t.read(log), "sess:"+word) {
			t.Errorf("%s has seen a later session", t.read(log+".sh"))
		}
	}
}

// wantNoNode starts a new node with the stolen secret and certificate, under a name that this certificate has.
func (t *thief) wantNoNode(word string) {
	host, pair := "h3", "node"
	if !t.isNode {
		host, pair = "h8", "node-h3"
	}
	t.background(host, "holdfast --id thief --dir /var/lib/thief --listen :7000 --advertise "+host+":17000 --join h1:16379,h2:16379 --secret-file /mnt/loot/cluster.secret "+
		"--requirepass x --tls-cert /mnt/loot/"+pair+".crt --tls-key /mnt/loot/"+pair+".key", "false-node")
	t.await("cat false-node", "different secret")
	ping := "redis-cli -h " + host + " -p 7000 --tls --cacert "
	t.await(ping+"loot/ca.crt PING", "NOAUTH")
	t.run("! "+ping+etc("h9", "ca.crt")+" PING", "certificate verify failed")
	t.run("! grep -rl sess:" + word + " hosts/" + host + "/lib")
}

// Steps that were begun and lost are replaced by those of a second run, whether or not the new machine is installed.
func TestLockOutIsRepeated(t *testing.T) {
	for name, c := range map[string]struct{ hosts, lostAfter string }{
		"same name":             {"h1,h2,h3", "SETUSER operator"},
		"same name, installed":  {"h1,h2,h3", "until holdfast health"},
		"other name":            {"h2,h3,h4", "--step 1 h2"},
		"other name, installed": {"h2,h3,h4", "until holdfast health"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.deploy("")
			s.run("ssh h1 'systemctl stop holdfast; rm -r /var/lib/holdfast /etc/holdfast/* /etc/holdfast/.installed'")
			s.await("ssh h9 redis-cli GET sess:1", "ada")
			wantNoError := s.runApplication()
			command := "holdfast init --out shop --lock-out h1 --hosts " + c.hosts
			first := steps(s.run(command), "h9")
			s.takeSteps(first[:1+slices.IndexFunc(first, func(step string) bool { return strings.Contains(step, c.lostAfter) })])
			report := s.run(command)
			t.Log(report)
			s.takeSteps(steps(report, "h9"))
			wantNoError()
			s.wantSession()
		})
	}
}

// After a lock-out, the ACL file has the user default, whose password is still rotated through its own file.
func TestDefaultIsRotatedAfterLockOut(t *testing.T) {
	const ping = "redis-cli --tls --cacert shop/operator/ca.crt --no-auth-warning -h $host -a "
	s := newSite(t)
	s.deploy("")
	s.follow("--out shop --lock-out operator", "h9")
	s.run("cp shop/private/default.password old; echo next > shop/private/default.password")
	s.takeSteps(steps(s.run("holdfast init --out shop"), "h9"))
	for _, host := range []string{"h1", "h2", "h3"} {
		s.await("host="+host+"; "+ping+"next PING", "PONG")
		s.await("host="+host+"; "+ping+"$(cat old) PING || true", "WRONGPASS")
	}
}

// A restore does not admit a user that was disabled before the backup, although the ACL file has it enabled.
func TestRestoreOfDisabledUsers(t *testing.T) {
	s := newSite(t)
	s.deploy("--backup-to /mnt/backups")
	s.follow("--out shop --application blog", "h8")
	s.run("for user in blog default; do " + operatorsCLI + "ACL SETUSER $user off; done")
	backup := s.backUp()
	s.run("for host in h1 h2 h3; do ssh $host 'systemctl stop holdfast; rm -r /var/lib/holdfast' & done; wait")
	s.follow("--out shop --restore-from "+backup, "h9")
	s.run(operatorsCLI+"ACL LIST", "application on", "blog off", "default off", "operator on")
}

// A restore to before a lock-out has the new logins from its first moment, and keeps an unknown user without admitting it.
func TestRestoreAfterLockOut(t *testing.T) {
	s := newSite(t)
	s.deploy("--backup-to /mnt/backups")
	thief := s.steal("operator")
	s.run(operatorsCLI + "CONFIG SET requirepass $(cat shop/private/default.password)") // so that the backup has this user too
	backup := s.backUp()
	s.run("for host in h1 h2 h3; do ssh $host 'systemctl stop holdfast; rm -r /var/lib/holdfast' & done; wait")
	report := s.run("holdfast init --out shop --lock-out private --restore-from " + backup)
	s.run("cat shop/operator/ca.crt >> loot/ca.crt")
	var said string
	for _, step := range steps(report, "h9") {
		said += s.run(step)
	}
	if !strings.Contains(said, "backdoor off") {
		t.Error(said)
	}
	s.wantSession()
	thief.connect()
	s.mark("after")
	s.run("sleep 2")
	thief.wantShutOut("after")
}
