package setup

import (
	"cmp"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/resp/text/texttest"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// files maps names in /etc/holdfast to contents. A unit's drop-ins are in NAME.properties, as systemctl show prints them.
type files map[string]string

// guardedHost has the files of a package, but no running service.
type guardedHost struct {
	*testing.T
	dir string
}

const (
	sampleNode    = "## The sample.\n#id ID\ndir /var/lib/holdfast\n#backup-to DIR\nhttp 127.0.0.1:8080\n"
	protectedNode = sampleNode + "requirepass hush\n"
	backedUpNode  = protectedNode + "backup-to /var/lib/backups"
	agentOfFile   = "HOLDFAST_AGENT_CONFIG=/etc/holdfast/agent.conf\n"
	upgradeFrom06 = "sh guard upgrade 0.6.0 0.7.0"
)

func newGuardedHost(t *testing.T, settings files) guardedHost {
	t.Parallel()
	err := exec.Command("unshare", "-rmn", "ip", "link", "set", "lo", "up").Run()
	if err != nil && !need.IsLong {
		t.Skip("the host needs iproute2 and user namespaces, which make test does not:", err)
	}
	need.Met(t, "namespaces", err)
	h := guardedHost{t, t.TempDir()}
	guard, err := os.ReadFile(filepath.Join(harness.Root(), "scripts/packaging/upgrade-guard.sh"))
	h.must(err)
	all := files{"holdfast.conf": sampleNode, "agent.env": "#HOLDFAST_NODES=HOST\n", "s3.env": "#AWS_ACCESS_KEY_ID=\n"}
	maps.Copy(all, settings)
	for name, content := range all {
		h.write("etc/holdfast/"+name, content)
	}
	for name, content := range map[string]string{
		"guard":              strings.ReplaceAll(string(guard), "@PACKAGE@", "holdfast.deb"),
		"etc/passwd":         "root:x:0:0::/:\nholdfast:x:0:0::/:\nwww-data:x:33:33::/:\ncron:x:40:40::/:\n",
		"etc/group":          "root:x:0:\nholdfast:x:0:\nsessions:x:0:\n",
		"lib/holdfast/.keep": "",
		"bin/sudo":           "#!/bin/sh\nexec \"$@\"",
		"bin/systemctl":      "#!/bin/sh\ncat /etc/holdfast/$2.properties 2> /dev/null || true",
		"bin/dpkg-query":     "#!/bin/sh\necho postinst",
		"bin/dpkg-deb":       "#!/bin/sh\nmkdir -p $3/usr && ln -s ../../bin $3/usr",
	} {
		h.write(name, content)
	}
	h.must(os.Symlink(suite.Binary, filepath.Join(h.dir, "bin/holdfast")))
	return h
}

func (h guardedHost) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h guardedHost) write(name, content string) {
	path := filepath.Join(h.dir, name)
	h.must(os.MkdirAll(filepath.Dir(path), 0o755))
	h.must(os.WriteFile(path, []byte(content), 0o755))
}

func (h guardedHost) try(script string) (said string, succeeded bool) {
	command := exec.Command("unshare", "-rmn", "sh", "testdata/guarded.sh", h.dir, script)
	command.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := command.CombinedOutput()
	if strings.Contains(string(out), "hush") {
		h.Errorf("%s has printed a password:\n%s", script, out)
	}
	return string(out), err == nil
}

func (h guardedHost) run(script string) {
	h.Helper()
	if said, succeeded := h.try(script); !succeeded {
		h.Fatalf("%s has failed:\n%s", script, said)
	}
}

var (
	unpacking = regexp.MustCompile(`    dpkg-deb .*\n|holdfast-new/usr/bin/`)
	appended  = regexp.MustCompile(`printf '\\n(.*)\\n' \| sudo tee -a /etc/holdfast/(\S+)|(?:By hand,|, and) add the line "(.*)" to /etc/holdfast/(\S+)\.\n`)
)

// advice returns what the package or "holdfast check" has said about missing settings, without the lines in which they differ.
func advice(said string) (lines []string) {
	for line := range strings.Lines(unpacking.ReplaceAllString(said, "")) {
		isOwn := regexp.MustCompile(`^(Holdfast was NOT|Release 0|holdfast: |The (node|agent) can start|A new node|\d\d:\d\d|\n)`).MatchString(line)
		if !isOwn {
			lines = append(lines, line)
		}
	}
	return lines
}

// additions returns each line that an advice adds, with its file.
func additions(said string) (all []string) {
	for _, m := range appended.FindAllStringSubmatch(said, -1) {
		all = append(all, m[2]+m[4]+": "+m[1]+m[3])
	}
	return all
}

type guardCase struct {
	name     string
	settings files
	want     []string // the additions
}

func guardCases() []guardCase {
	const (
		nodeAccounts  = "holdfast.conf.local: local-users www-data"
		agentAccounts = "agent.conf.local: local-users www-data"
		agentVariable = "agent.env: HOLDFAST_LOCAL_USERS=www-data"
		key           = "holdfast.conf: backup-key-file /etc/holdfast/backup.key"
		node, agent   = "holdfast.service.properties", "holdfast-agent.service.properties"
		start         = "ExecStart={ path=/usr/bin/holdfast ; argv[]=/usr/bin/holdfast "
		serve         = start + "serve --config /etc/holdfast/holdfast.conf "
	)
	agentWith := func(lines string) files { return files{"agent.env": agentOfFile, "agent.conf": "nodes db1\n" + lines} }
	cases := []guardCase{
		{"everything", files{"holdfast.conf": sampleNode + "backup-to /var/lib/backups", "agent.env": "HOLDFAST_NODES=db1\nHOLDFAST_LISTEN=127.0.0.1:6380"},
			[]string{nodeAccounts, key, agentVariable}},
		{"an agent's file", agentWith("#local-users cron\n"), []string{agentAccounts}},
		{"a guarded socket", agentWith("listen NONE\nunix-socket /var/lib/a\nunix-socket-group sessions"), nil},
		{"a password", files{"holdfast.conf": protectedNode}, nil},
		{"a drop-in's variables", files{"holdfast.conf": protectedNode, node: `Environment=A=b "HOLDFAST_BACKUP_TO=/var/lib/my backups"`}, []string{key}},

		{"a socket beside the port", agentWith("unix-socket /var/lib/a\nunix-socket-group sessions"), []string{agentAccounts}},
		{"an open socket", agentWith("listen none\nunix-socket /var/lib/a"), []string{agentAccounts}},
		{"a socket's mode", agentWith("listen 'none'\nunix-socket /var/lib/a\nunix-socket-mode 600"), nil},
		{"an unprotected agent", agentWith("Protected-Mode\tOff"), nil},
		{"accounts in the agent's file", agentWith("local-users \"cron\" 1000\nlocal-users @sessions,@77"), nil},
		{"nobody", files{"agent.env": "HOLDFAST_NODES=db1\r\n  HOLDFAST_LOCAL_USERS = 'none'\r\n"}, nil},
		{"an empty variable", files{"agent.env": "HOLDFAST_NODES=db1\nHOLDFAST_LOCAL_USERS=cron\nHOLDFAST_LOCAL_USERS=\"\""}, []string{agentVariable}},
		{"an ignored variable", files{"agent.env": "HOLDFAST_NODES=db1\nexport HOLDFAST_LOCAL_USERS=cron\n;HOLDFAST_LOCAL_USERS=cron"}, []string{agentVariable}},
		{"an empty line", agentWith(`local-users ""`), []string{agentAccounts}},
		{"a variable beside the file", files{"agent.env": agentOfFile + "HOLDFAST_LOCAL_USERS=all", "agent.conf": "nodes db1"}, nil},
		{"a port from a variable", files{"agent.env": agentOfFile + "HOLDFAST_LISTEN=127.0.0.1:7000",
			"agent.conf": "nodes db1\nlisten none\nunix-socket /var/lib/a\nunix-socket-group sessions"}, []string{agentAccounts}},
		{"an agent's flags", files{agent: start + "agent --nodes=db1 ; ignore_errors=no }"}, []string{agentVariable}},
		{"an agent's file by flag", files{agent: start + "agent --config /etc/holdfast/agent.conf ; }", "agent.conf": "nodes db1"}, []string{agentAccounts}},
		{"another env file", files{agent: "EnvironmentFiles=/etc/holdfast/agent.env (ignore_errors=no)\nEnvironmentFiles=/etc/holdfast/own (ignore_errors=yes)",
			"own": "HOLDFAST_NODES=db1\nHOLDFAST_LOCAL_USERS=cron"}, nil},

		{"an enabled sample", files{node: "UnitFileState=enabled"}, []string{nodeAccounts}},
		{"a node that has never run", files{"holdfast.conf": sampleNode + "maxmemory 1gb"}, []string{nodeAccounts}},
		{"an empty password", files{"holdfast.conf": sampleNode + "requirepass ''"}, []string{nodeAccounts}},
		{"a password with spaces", files{"holdfast.conf": sampleNode + `  REQUIREPASS "hush # '"`}, nil},
		{"a password in a variable", files{"s3.env": "HOLDFAST_REQUIREPASS=hush"}, nil},
		{"a user without a password", files{"holdfast.conf": protectedNode + "acl-file /etc/holdfast/users.acl", "users.acl": "user app on nopass ~* +@all"},
			[]string{nodeAccounts}},
		{"users with passwords", files{"holdfast.conf": protectedNode + "acl-file /etc/holdfast/users.acl", "users.acl": "# not nopass\nuser app on >hush +@all"}, nil},
		{"an unprotected node", files{"holdfast.conf": sampleNode + "protected-mode no"}, nil},
		{"a node's local file", files{"holdfast.conf": sampleNode + "backup-to /var/lib/b", "holdfast.conf.local": "local-users none\nbackup-key-file none"}, nil},
		{"a copied key", files{"holdfast.conf": backedUpNode, "backup.key": someKey}, []string{key}},
		{"a key", files{"holdfast.conf": backedUpNode + "\nbackup-key-file '/etc/holdfast/age.key'", "age.key": someKey}, nil},
		{"an empty key", files{"holdfast.conf": backedUpNode + "\nbackup-key-file \"\""}, []string{key}},
		{"an empty destination", files{"holdfast.conf": protectedNode + "backup-to \"\""}, nil},
		{"a destination by flag", files{"holdfast.conf": protectedNode, node: serve + "--backup-to /var/lib/b ; }"}, []string{key}},
		{"flags in a variable", files{"holdfast.conf": protectedNode, node: serve + "$OPTIONS ; }", "s3.env": `OPTIONS="--backup-to=/var/lib/b"`}, []string{key}},
		{"another settings file", files{node: start + "serve --config=/etc/holdfast/own.conf ; }", "own.conf": sampleNode}, []string{"own.conf.local: local-users www-data"}},
	}
	forms := texttest.Forms("backup-to /var/lib/backups\nrequirepass hush\n" + sampleNode)
	for _, name := range slices.Sorted(maps.Keys(forms)) {
		cases = append(cases, guardCase{name, files{"holdfast.conf": string(forms[name])}, []string{key}})
	}
	return cases
}

const someKey = "@KEY@"

// The package and "holdfast check" must give the same advice, and be content once it is followed. So must release 0.6.0.
func TestGuardAgreesWithCheck(t *testing.T) {
	cases := guardCases()
	for _, c := range cases[:need.Count(5, len(cases))] {
		t.Run(c.name, func(t *testing.T) {
			h := newGuardedHost(t, c.settings)
			h.run(`for key in $(grep -l ` + someKey + ` /etc/holdfast/*); do rm $key; holdfast backups keygen $key; done`)
			refusal, upgrades := h.try(upgradeFrom06)
			verdict, passes := h.try("holdfast check")
			if got := additions(refusal); !slices.Equal(got, c.want) || upgrades != (c.want == nil) {
				t.Fatalf("got %q, want %q:\n%s", got, c.want, refusal)
			}
			if !slices.Equal(advice(refusal), advice(verdict)) || passes != upgrades {
				t.Fatalf("the package says\n%sand the check\n%s", cmp.Or(refusal, "nothing\n"), verdict)
			}
			if upgrades || strings.Contains(refusal, "By hand") || strings.Contains(refusal, "Remove the") {
				return
			}
			before := h.checkOf060()
			h.run("umask 077\n" + strings.Join(steps(refusal, ""), "\n"))
			h.run(upgradeFrom06 + "; holdfast check")
			if after := h.checkOf060(); after != before {
				t.Errorf("0.6.0 said\n%sand now says\n%s", before, after)
			}
		})
	}
}

// checkOf060 returns the lines in which release 0.6.0 says that a service can start. Only the long part has that release.
func (h guardedHost) checkOf060() string {
	if !need.IsLong {
		return ""
	}
	check := suite.Release(h.T, harness.Format8Release) + " check --config /etc/holdfast/$file 2>&1"
	said, _ := h.try("for file in holdfast.conf agent.env; do " + check + " | grep 'can start' || true; done")
	return said
}

func TestGuardRefusesOnlyUpgradesOfConfiguredServices(t *testing.T) {
	h := newGuardedHost(t, nil)
	h.run(upgradeFrom06 + "; holdfast template node > /etc/holdfast/holdfast.conf; " + upgradeFrom06)
	if said, _ := h.try("holdfast check"); !strings.Contains(said, "neither the node nor the agent is configured") {
		t.Errorf("the check says %s", said)
	}

	h.write("lib/holdfast/node.json", "{}") // the sample has run once
	h.write("postinst", "#!/bin/sh\necho restarted\n")
	h.run("sh guard install; sh guard 1; sh guard upgrade 0.7.0 0.7.1; sh guard upgrade 0.10.0 0.11.0; sh guard abort-upgrade 0.7.1")
	for _, arguments := range []string{"upgrade 0.6.0 0.7.0", "upgrade 0.5.0 0.7.0", "install 0.6.0 0.7.0"} {
		if said, upgrades := h.try("sh guard " + arguments); upgrades || !strings.Contains(said, "local-users is not set") {
			t.Errorf("%s: %s", arguments, said)
		}
	}
	if said, _ := h.try("sh postinst abort-upgrade 0.7.0; sh postinst configure; grep -c abort postinst"); said != "restarted\n1\n" {
		t.Errorf("the installed release's postinst says %q", said)
	}
}

func TestGuardRefusesSettingsThatWouldNotWork(t *testing.T) {
	for want, settings := range map[string]files{
		"wwwdata":         {"agent.env": "HOLDFAST_NODES=db1\nHOLDFAST_LOCAL_USERS=cron,wwwdata"},
		"@staff":          {"holdfast.conf.local": "local-users @staff"},
		"backup-key-file": {"holdfast.conf": backedUpNode + "\nbackup-key-file /etc/holdfast/backup.key"},
	} {
		t.Run(want, func(t *testing.T) {
			h := newGuardedHost(t, settings)
			for _, script := range []string{upgradeFrom06, "holdfast check"} {
				if said, succeeded := h.try(script); succeeded || !strings.Contains(said, want) {
					t.Errorf("%s: %s", script, said)
				}
			}
		})
	}
}
