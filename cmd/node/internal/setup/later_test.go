package setup

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/cmd/node/internal/cli"
)

func withBucket(t *testing.T) string {
	c := Command{Out: t.TempDir(), Hosts: []string{"a:7000,b:7000,c:7000"}, BackupTo: "s3://bucket", Application: []string{"blog"}}
	c.BackupS3Endpoint = "https://s3.example"
	c.BackupS3KeysFile = fileWith(t, "export AWS_ACCESS_KEY_ID='id'\nOTHER=hush\nAWS_SECRET_ACCESS_KEY=hush\n")
	mustRun(t, c)
	return c.Out
}

func TestReportOfLaterRun(t *testing.T) {
	keys := fileWith(t, "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hush2\n")
	proxy := fileWith(t, "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hush\nHTTPS_PROXY=http://proxy\n")
	for name, c := range map[string]struct {
		command      Command
		want, absent string // separated by |
	}{
		"nothing":     {Command{Hosts: []string{"c,b,a"}, Application: []string{"blog"}}, "up to date", "scp|->"},
		"renewal":     {Command{Renew: true}, "node.crt|a/install.sh", "HOST|restart|ACL|Prometheus"},
		"host":        {Command{Hosts: []string{"a,b,c,fd00::1"}}, "-> a:17000,b:17000,c:17000,[fd00::1]:16379|'[fd00::1]:'|Prometheus", "restart|listen|a/install.sh|HOST"},
		"replacement": {Command{Hosts: []string{"a,b,d"}}, "d/install.sh|member remove c|install them: a b application blog.", "restart|a/install.sh|HOST"},
		"port":        {Command{Hosts: []string{"a,b,c:7001"}}, "announce: c:7000 -> c:7001 (in c)|-t c 'sudo", "-t a 'sudo"},
		"keys":        {Command{BackupAccess: cli.BackupAccess{BackupS3KeysFile: keys}}, "AWS_SECRET_ACCESS_KEY: (hidden)|a/install.sh", "holdfast.conf:|HOST|restart"},
		"proxy":       {Command{BackupAccess: cli.BackupAccess{BackupS3KeysFile: proxy}}, "HTTPS_PROXY: (none)|restart", "holdfast.conf:"},
		"encryption":  {Command{BackupAccess: cli.BackupAccess{BackupS3SSE: "aws:kms", BackupS3SSEKMSKeyID: "alias/shop"}}, "sse: (none) -> aws:kms|key-id: (none) -> alias/shop|restart", "HOST"},
		"role":        {Command{BackupAccess: cli.BackupAccess{BackupS3IAM: true}}, "iam: (none) -> yes|AWS_ACCESS_KEY_ID: (hidden) -> (none)", "endpoint"},
		"restore":     {Command{Hosts: []string{"x,y,z"}, RestoreFrom: "s3://bucket", BackupTo: "s3://next"}, "s3://bucket -> s3://next", "member remove"},
		"AWS":         {Command{named: []string{"backup-s3-endpoint"}}, "endpoint: https://s3.example -> (none)", "backup-to"},
		"directory":   {Command{BackupTo: "/mnt/b"}, "s3://bucket -> /mnt/b|https://s3.example -> (none)", "HOST"},
		"application": {Command{Application: []string{"wiki"}}, "user wiki: (none) -> on ~wiki:*|ACL LOAD|wiki/install.sh|folder wiki\n|with \"wiki:\"", "blog|restart|#"},
	} {
		c.command.Out = withBucket(t)
		said := mustRun(t, c.command)
		for want := range strings.SplitSeq(c.want, "|") {
			if !strings.Contains(said, want) {
				t.Errorf("%s: want %q in\n%s", name, want, said)
			}
		}
		for absent := range strings.SplitSeq(c.absent+"|hush|drill", "|") {
			if strings.Contains(said, absent) {
				t.Errorf("%s: want no %q in\n%s", name, absent, said)
			}
		}
	}
}

func TestReportIsTrueOfEditedFiles(t *testing.T) {
	out, other := withBucket(t), contents(t, withBucket(t))
	for _, name := range []string{"a/holdfast.conf", "b/cluster.secret", "blog/ca.crt"} {
		must(t, os.WriteFile(filepath.Join(out, name), []byte(other[name]), 0o600))
	}
	said := mustRun(t, Command{Out: out, BackupTo: "s3://next"})
	for _, want := range []string{"s3://next (in b c)", "a and b would refuse each other", "blog/ca.crt would refuse"} {
		if !strings.Contains(said, want) {
			t.Errorf("want %q in\n%s", want, said)
		}
	}
	if said := mustRun(t, Command{Out: out}); strings.Contains(said, "up to date") || !strings.Contains(said, "a/holdfast.conf.new") {
		t.Errorf("the next run forgets the change that a lacks:\n%s", said)
	}
	must(t, os.RemoveAll(filepath.Join(out, vaultFolder, planFile)))
	if said := mustRun(t, Command{Out: out, Rebuild: true}); !strings.Contains(contents(t, out)["a/holdfast.conf.new"], "s3://next") ||
		!strings.Contains(said, "b/cluster.secret differs from its original") {
		t.Errorf("a rebuild loses a change or hides an edit:\n%s", said)
	}
	if said := mustRun(t, Command{Out: out, Hosts: []string{"x,y,z"}, RestoreFrom: "s3://next"}); !strings.Contains(said, "lacks that edit") {
		t.Errorf("new hosts silently lose an edit:\n%s", said)
	}
}

func TestFirstBackupKey(t *testing.T) {
	c := Command{Out: t.TempDir(), Hosts: three}
	mustRun(t, c)
	generated := contents(t, c.Out)["private/backup.key"]
	own, err := age.GenerateHybridIdentity()
	must(t, err)
	c.BackupTo, c.BackupKeyFile = "/mnt/b", fileWith(t, own.String())
	mustRun(t, c)
	if got := contents(t, c.Out)["a/backup.key"]; got != own.String()+"\n"+generated {
		t.Errorf("got %q", got)
	}
}

func TestInterruptedRun(t *testing.T) {
	out := withBucket(t)
	obstacle := filepath.Join(out, "c", installFile)
	must(t, os.Remove(obstacle))
	must(t, os.Mkdir(obstacle, 0o700))
	if (&Command{Out: out, Renew: true, BackupTo: "s3://next"}).run(io.Discard, time.Now()) == nil {
		t.Fatal("the run was not interrupted")
	}
	must(t, os.Remove(obstacle))
	if said := mustRun(t, Command{Out: out, Renew: true}); strings.Contains(said, "edited") || !strings.Contains(said, "-t a 'sudo") {
		t.Error(said)
	}
}

// Whatever the vault has lost, the hosts keep their files, except that clients may get a further CA.
func TestRebuild(t *testing.T) {
	for _, lost := range []string{"", planFile, secretFile, caKeyFile, caCertFile, "node-a.key", "blog.password", "default.password", s3KeysFile} {
		out := withBucket(t)
		before := contents(t, out)
		must(t, os.RemoveAll(filepath.Join(out, vaultFolder, lost)))
		said := mustRun(t, Command{Out: out, Rebuild: true})
		after := contents(t, out)
		for name, content := range before {
			if !strings.HasPrefix(name, vaultFolder) && !strings.HasSuffix(name, "agent.manifest") && !strings.HasSuffix(after[name], content) {
				t.Errorf("without %q, %s has changed:\n%s", lost, name, said)
			}
		}
		if said := mustRun(t, Command{Out: out, Rebuild: true}); !maps.Equal(after, contents(t, out)) {
			t.Errorf("without %q, a second run has changed files:\n%s", lost, said)
		}
		mustRun(t, Command{Out: out, Renew: true})
		wantTrusted(t, out, fileWith(t, after["blog/ca.crt"]), three, time.Now())
	}
}

func TestAdviceOnLostFiles(t *testing.T) {
	mistyped := filepath.Join(t.TempDir(), "shopp")
	err := (&Command{Out: mistyped, Rebuild: true}).run(io.Discard, time.Now())
	if err == nil || !strings.Contains(err.Error(), "shopp is missing or empty") || exists(mistyped) {
		t.Errorf("got %v, want a refusal that creates no directory", err)
	}

	out := withBucket(t)
	password := filepath.Join(out, vaultFolder, "blog.password")
	must(t, os.WriteFile(password, nil, 0o600))
	wantRefusal(t, Command{Out: out, Rebuild: true}, "is empty; put its content back, or delete it")
	must(t, os.Remove(password))
	wantRefusal(t, Command{Out: out}, "is missing; put it back, or give --rebuild")
	must(t, os.RemoveAll(filepath.Join(out, "blog")))
	wantRefusal(t, Command{Out: out, Rebuild: true}, "no other folder has a copy")

	for _, folder := range []string{operatorFolder, applicationFolder, filepath.Join(vaultFolder, planFile)} {
		must(t, os.RemoveAll(filepath.Join(out, folder)))
	}
	wantRefusal(t, Command{Out: out, Rebuild: true}, "cannot tell the cluster's hosts")
}

func TestReportOfReplacedInstaller(t *testing.T) {
	out := withBucket(t)
	must(t, os.WriteFile(filepath.Join(out, "b", installFile), []byte("# of an earlier release\n"), 0o600))
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "install.sh: replaced (in b)") || strings.Contains(said, "up to date") {
		t.Error(said)
	}
}

func TestWrongLaterFlags(t *testing.T) {
	out := withBucket(t)
	for name, want := range map[string]string{"../x": "lower-case", "a": "name of a host", "operator": "another folder", "default": "ACL user"} {
		wantRefusal(t, Command{Out: out, Application: []string{name}}, want)
	}
	wantRefusal(t, Command{Out: out, Hosts: []string{"a,b,c,blog"}}, "name of a host")
	wantRefusal(t, Command{Out: out, Rebuild: true, Renew: true}, "another run")
	wantRefusal(t, Command{Out: out, RestoreFrom: "dump.rdb"}, "absolute path")
	keys := fileWith(t, "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hush\nHOLDFAST_BACKUP_S3_ENDPOINT=https://other.example\n")
	wantRefusal(t, Command{Out: out, BackupAccess: cli.BackupAccess{BackupS3KeysFile: keys}}, "backup-s3-endpoint as a flag")
	wantRefusal(t, Command{Out: out, BackupAccess: cli.BackupAccess{BackupS3SSEKMSKeyID: "alias/shop"}}, "aws:kms")
	wantRefusal(t, Command{Out: out, Rebuild: true, CAKey: "missing"}, "no such file")

	outdated := contents(t, out)["private/plan.json"]
	mustRun(t, Command{Out: out, Renew: true})
	must(t, os.WriteFile(filepath.Join(out, vaultFolder, planFile), []byte(outdated), 0o600))
	wantRefusal(t, Command{Out: out}, "is older than")

	files := contents(t, out)
	must(t, os.WriteFile(filepath.Join(out, vaultFolder, caCertFile), []byte(files["private/ca.crt"]+files["private/ca.key"]), 0o600))
	wantRefusal(t, Command{Out: out}, "has a private key")
}

// A host's /etc/holdfast has files of both services, and no host has the operator's password.
func TestRebuildFromHosts(t *testing.T) {
	out := withBucket(t)
	before := contents(t, out)
	for _, lost := range []string{vaultFolder, operatorFolder, monitoringFolder} {
		must(t, os.RemoveAll(filepath.Join(out, lost)))
	}
	for name, content := range before { // the node a and an agent share a host
		if folder, file, _ := strings.Cut(name, "/"); folder == "a" || folder == applicationFolder {
			must(t, os.WriteFile(filepath.Join(out, "a", file), []byte(content), 0o600))
			must(t, os.WriteFile(filepath.Join(out, applicationFolder, file), []byte(content), 0o600))
		}
	}
	for _, folder := range []string{"a", "b", "c", applicationFolder, "blog"} {
		must(t, os.Remove(filepath.Join(out, folder, installFile)))
	}
	said := mustRun(t, Command{Out: out, Rebuild: true})
	if !strings.Contains(said, "--user default") || !strings.Contains(said, "ACL LOAD") || strings.Contains(said, "Warning") {
		t.Error(said)
	}
	after := contents(t, out)
	for name := range after {
		if _, was := before[name]; !was && !strings.HasPrefix(name, vaultFolder) {
			t.Errorf("%s does not belong there", name)
		}
	}
	password := strings.TrimSpace(after["operator/operator.password"])
	if !strings.Contains(after["b/users.acl"], checksum([]byte(password))) || after["blog/blog.password"] != before["blog/blog.password"] {
		t.Errorf("got the users\n%s", after["b/users.acl"])
	}
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "up to date") {
		t.Error(said)
	}
}

// A host has the operator's edit, so taking that back is a change for the cluster.
func TestDeletedEditIsApplied(t *testing.T) {
	out := withBucket(t)
	path := filepath.Join(out, "a", usersFile)
	must(t, os.WriteFile(path, []byte("user old on nopass\n"), 0o600))
	mustRun(t, Command{Out: out})
	must(t, os.Remove(path))
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "ACL LOAD") {
		t.Error(said)
	}
}

// A stale original does no harm until a restore on new hosts needs it, so the run that makes it stale warns.
func TestStaleOriginals(t *testing.T) {
	out, other := withBucket(t), contents(t, withBucket(t))
	files := contents(t, out)
	must(t, os.WriteFile(filepath.Join(out, vaultFolder, caCertFile), []byte(other["private/ca.crt"]+files["private/ca.crt"]), 0o600))
	must(t, os.WriteFile(filepath.Join(out, "b", backupKeyFile), []byte(other["b/backup.key"]+files["b/backup.key"]), 0o600))
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "need --ca-key") || !strings.Contains(said, "backup.key lacks a key") {
		t.Error(said)
	}
	restore := Command{Out: out, Hosts: []string{"x,y,z"}, RestoreFrom: "s3://bucket"}
	wantRefusal(t, restore, "give --ca-key")
	restore.CAKey = fileWith(t, other["private/ca.key"])
	mustRun(t, restore)
}

func TestSocketGroup(t *testing.T) {
	out := withBucket(t)
	wantSocket := func(application string, want bool) {
		t.Helper()
		settings := valuesOf("agent.conf", []byte(contents(t, out)[application+"/agent.conf"]))
		if got := settings["listen"] == "none" && settings["unix-socket-group"] == "web"; got != want {
			t.Errorf("%s has %v", application, settings)
		}
	}
	wantRefusal(t, Command{Out: out, SocketGroup: "web\nlisten :1"}, "--socket-group")
	wantRefusal(t, Command{Out: out, SocketGroup: "holdfast"}, "can read the secrets")
	said := mustRun(t, Command{Out: out, SocketGroup: "web", Application: []string{"blog", "wiki"}})
	if strings.Count(said, "unix://"+agentSocket) != 2 || strings.Contains(said, "redis://") || !strings.Contains(said, "restart holdfast-agent") {
		t.Error(said)
	}
	must(t, os.RemoveAll(filepath.Join(out, vaultFolder)))
	mustRun(t, Command{Out: out, Rebuild: true})
	if said := mustRun(t, Command{Out: out, Hosts: []string{"a,b,c,d"}}); strings.Contains(said, ".new") {
		t.Error(said)
	}
	wantSocket("blog", true)
	wantSocket(applicationFolder, false)
	mustRun(t, Command{Out: out, Application: []string{"blog"}, named: []string{"socket-group"}})
	wantSocket("blog", false)
	wantSocket("wiki", true)
}

func TestAllHostsNeedTheListOnceMostOfItIsGone(t *testing.T) {
	out := withBucket(t)
	for _, step := range []struct {
		hosts     string
		isForEach bool
	}{{"a,b,c,d", false}, {"a,b,d", false}, {"a,b,d,e", false}, {"a,d,e", true}, {"a,d,f", false}} {
		said := mustRun(t, Command{Out: out, Hosts: []string{step.hosts}})
		if strings.Contains(said, "a/install.sh") != step.isForEach || strings.Contains(said, "blog/install.sh") != step.isForEach {
			t.Errorf("%s:\n%s", step.hosts, said)
		}
	}
	if said := mustRun(t, Command{Out: out, RestoreFrom: "s3://bucket"}); !strings.Contains(said, "blog/install.sh") {
		t.Errorf("a restore leaves the agents with their old list:\n%s", said)
	}
}
