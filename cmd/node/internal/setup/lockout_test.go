package setup

import (
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/pemfile"
)

// randomWord matches what may be a secret: a password, its hash, a key, or a line of a PEM file.
var randomWord = regexp.MustCompile(`[A-Za-z0-9+/]{64}|[A-Za-z0-9]{26,}`)

// secretsOf finds the secrets of a folder by their looks alone, so that it finds those that are added later too.
func secretsOf(files map[string]string, folder string) (secrets []string) {
	for name, content := range files {
		isPublic := slices.Contains([]string{".crt", ".manifest", ".json"}, filepath.Ext(name))
		if filepath.Dir(name) == folder && !isPublic {
			secrets = append(secrets, randomWord.FindAllString(content, -1)...)
		}
	}
	return secrets
}

// warns reports whether a report has another warning than the one that withBucket's S3 keys file causes.
func warns(report string) bool {
	return strings.Count(report, "Warning") > strings.Count(report, "only the variables for S3")
}

// wantLockedOut checks that no folder has a secret that the named one had before, other than to read old backups.
func wantLockedOut(t *testing.T, out, folder string, before map[string]string) {
	t.Helper()
	secrets, after := secretsOf(before, folder), contents(t, out)
	if len(secrets) == 0 {
		t.Fatalf("%s had no secrets", folder)
	}
	for name, content := range after {
		if filepath.Base(name) == backupKeyFile {
			if !strings.HasSuffix(content, before[name]) {
				t.Errorf("%s has lost a key", name)
			}
			content, _, _ = strings.Cut(content, "\n")
		}
		for _, secret := range secrets {
			if strings.Contains(content, secret) && filepath.Base(name) != loginsFile {
				t.Errorf("%s still has a secret of %s", name, folder)
			}
		}
	}
	if before[folder+"/"+nodeKeyFile] != "" || folder == vaultFolder {
		stolen, err := pemfile.Bundle(fileWith(t, before["a/"+nodeCertFile]))
		must(t, err)
		roots, err := pemfile.Pool(filepath.Join(out, applicationFolder, caCertFile))
		must(t, err)
		if _, err := stolen[0].Verify(x509.VerifyOptions{Roots: roots}); err == nil {
			t.Errorf("agents still accept the certificates from before")
		}
	}
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "is up to date") || warns(said) {
		t.Errorf("after the lock-out of %s:\n%s", folder, said)
	}
}

func TestLockOutReplacesAllThatAFolderHas(t *testing.T) {
	folders, err := filepath.Glob(filepath.Join(withBucket(t), "[^.]*"))
	must(t, err)
	for _, path := range folders {
		out, folder := withBucket(t), filepath.Base(path)
		for range 2 {
			before := contents(t, out)
			said := mustRun(t, Command{Out: out, LockOut: []string{folder}})
			wantLockedOut(t, out, folder, before)
			if warns(said) || randomWord.MatchString(strings.ReplaceAll(said, out, "")) {
				t.Errorf("%s: want no warning and no secret in\n%s", folder, said)
			}
		}
	}
}

func TestLockOutKnowsNoOtherFile(t *testing.T) {
	if err := new(lockOut).add("webhook.token"); err == nil {
		t.Error("a file without a rule is taken for harmless")
	}
}

func TestLockOutReplacesNothingElse(t *testing.T) {
	for folder, want := range map[string]string{
		"blog": "blog.password", "monitoring": "monitoring.password", "operator": "default.password operator.password",
	} {
		out := withBucket(t)
		before := contents(t, out)
		mustRun(t, Command{Out: out, LockOut: []string{folder}})
		var changed []string
		for name, content := range contents(t, out) {
			file, isOriginal := strings.CutPrefix(name, vaultFolder+"/")
			if isOriginal && content != before[name] && !slices.Contains([]string{planFile, usersFile, loginsFile}, file) {
				changed = append(changed, file)
			}
		}
		if slices.Sort(changed); strings.Join(changed, " ") != want {
			t.Errorf("%s: got %v, want %s", folder, changed, want)
		}
	}
}

func TestStepsOfLockOut(t *testing.T) {
	keys := cli.BackupAccess{BackupS3KeysFile: fileWith(t, "AWS_ACCESS_KEY_ID=id2\nAWS_SECRET_ACCESS_KEY=hush2\n")}
	for name, c := range map[string]struct {
		command       Command
		order, absent string // separated by |
	}{
		"same name": {Command{LockOut: []string{"A."}},
			"S3 keys|--backup-s3-keys-file|--step 1 b|--step 1 blog|--step 2 b|b/install.sh|--step 2 blog|ACL LOAD|KILL|a/install.sh|REVOKEALL|backups now",
			"--step 1 a\n|-h a |-t a 'sudo|member remove"},
		"other name": {Command{LockOut: []string{"a"}, Hosts: []string{"b,c,d"}, BackupAccess: keys},
			"KILL|d/install.sh|may-stop|member remove a", "-t a |--step 1 d|--backup-s3-keys-file"},
		"two folders": {Command{LockOut: []string{"blog,monitoring"}}, "SETUSER blog|blog/install.sh|ACL LOAD|in blog monitoring;", "REVOKEALL|--step|S3 keys"},
		"restore": {Command{LockOut: []string{"a,b"}, Hosts: []string{"c,d,e"}, RestoreFrom: "s3://bucket"},
			"S3 keys|blog/install.sh|before-restore|e/install.sh|REVOKEALL", "--step|KILL"},
	} {
		c.command.Out = withBucket(t)
		said := mustRun(t, c.command)
		rest := said
		for want := range strings.SplitSeq(c.order, "|") {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Fatalf("%s: %q is missing or too early in\n%s", name, want, said)
			}
		}
		for absent := range strings.SplitSeq(c.absent, "|") {
			if strings.Contains(said, absent) {
				t.Errorf("%s: want no %q in\n%s", name, absent, said)
			}
		}
	}
}

// A repeated run cannot know whether the first run's new nodes are installed, so it does not rely on them.
func TestRepeatedLockOut(t *testing.T) {
	out := withBucket(t)
	c := Command{Out: out, LockOut: []string{"a"}, Hosts: []string{"b,c,d,e"}}
	mustRun(t, c)
	for range 2 {
		said := mustRun(t, c)
		if !strings.Contains(said, "then sudo holdfast install --step 1 d; fi") || strings.Contains(said, "-t d sudo holdfast") {
			t.Error(said)
		}
	}
	wantRefusal(t, Command{Out: out, LockOut: []string{"a,b"}}, "no majority")
	if said := mustRun(t, Command{Out: out, LockOut: []string{"b"}}); !strings.Contains(said, "-t d sudo holdfast install --step 1 d") {
		t.Error(said)
	}
	mustRun(t, Command{Out: out, Hosts: []string{"b,c,d,f,g"}})
	if said := mustRun(t, Command{Out: out, LockOut: []string{"b"}}); strings.Contains(said, "is-active") {
		t.Error(said)
	}
}

func TestLockOutOfDroppedNode(t *testing.T) {
	out := withBucket(t)
	before := contents(t, out)
	if said := mustRun(t, Command{Out: out, Hosts: []string{"b,c,d"}}); !strings.Contains(said, "--lock-out a:") {
		t.Error(said)
	}
	for range 2 {
		if said := mustRun(t, Command{Out: out, LockOut: []string{"a"}}); !strings.Contains(said, "member remove a") {
			t.Error(said)
		}
	}
	mustRun(t, Command{Out: out, Hosts: []string{"a,b,c,d"}})
	wantLockedOut(t, out, "a", before)
}

func TestWrongLockOut(t *testing.T) {
	out := withBucket(t)
	for name, want := range map[string]string{"x": "has no folder", "": "has no folder", "x/../ca": "has no folder", "default": "has no folder", "a,b": "no majority"} {
		wantRefusal(t, Command{Out: out, LockOut: []string{name}}, want)
	}
	wantRefusal(t, Command{Out: out, LockOut: []string{"a"}, Rebuild: true}, "another run")
	wantRefusal(t, Command{Out: out, LockOut: []string{"a"}, Hosts: []string{"a,b,c:7001"}}, "another run")
	wantRefusal(t, Command{Out: t.TempDir(), LockOut: []string{"a"}, Hosts: three}, "earlier run")
}

func TestInterruptedLockOut(t *testing.T) {
	for _, name := range []string{"private/node-d.crt", "c/install.sh", "operator/cluster.conf"} {
		out := withBucket(t)
		before := contents(t, out)
		c, obstacle := Command{Out: out, LockOut: []string{"a"}, Hosts: []string{"b,c,d"}}, filepath.Join(out, name)
		os.Remove(obstacle)
		must(t, os.Mkdir(obstacle, 0o700))
		if c.run(io.Discard, time.Now()) == nil {
			t.Fatal("the run was not interrupted")
		}
		must(t, os.Remove(obstacle))
		wantRefusal(t, Command{Out: out}, "was interrupted")
		if said := mustRun(t, c); strings.Contains(said, "edited these") || strings.Contains(said, "--step 1 d") || !strings.Contains(said, "--step 1 b") {
			t.Error(said)
		}
		wantLockedOut(t, out, "a", before)
		if !strings.Contains(contents(t, out)["private/"+loginsFile], before["private/operator.password"]) {
			t.Errorf("after a failure at %s, the login that the cluster knows is lost", name)
		}
	}
}

func TestLockOutAfterRebuild(t *testing.T) {
	out := withBucket(t)
	before := contents(t, out)
	must(t, os.RemoveAll(filepath.Join(out, vaultFolder)))
	mustRun(t, Command{Out: out, Rebuild: true})
	mustRun(t, Command{Out: out, LockOut: []string{vaultFolder}})
	wantLockedOut(t, out, vaultFolder, before)
}

func TestLockOutWithOwnCA(t *testing.T) {
	first, _ := ownCA(t, func(*x509.Certificate) {})
	second, root := ownCA(t, func(*x509.Certificate) {})
	mustRun(t, first)
	c := Command{Out: first.Out, LockOut: []string{"a"}, CACert: first.CACert, CAKey: first.CAKey}
	wantRefusal(t, c, "still accept")
	c.CACert, c.CAKey = second.CACert, second.CAKey
	mustRun(t, c)
	wantTrusted(t, c.Out, root, three, time.Now())

	before := contents(t, c.Out)
	if said := mustRun(t, Command{Out: c.Out, LockOut: []string{"a"}}); !strings.Contains(said, "replaces your own") {
		t.Error(said)
	}
	wantLockedOut(t, c.Out, "a", before)
}

func TestLockOutSaysWhatItCannotReplace(t *testing.T) {
	out := withBucket(t)
	files := contents(t, out)
	must(t, os.WriteFile(filepath.Join(out, "b", secretFile), []byte(files["b/"+secretFile]+"# mine\n"), 0o600))
	must(t, os.WriteFile(filepath.Join(out, vaultFolder, usersFile), []byte(files["b/"+usersFile]+"user o'hara on >x\n"), 0o600))
	said := mustRun(t, Command{Out: out, LockOut: []string{"a"}})
	for _, want := range []string{"incomplete until you have merged " + out + "/b/" + secretFile, `not created the ACL user "o'hara"`} {
		if !strings.Contains(said, want) {
			t.Errorf("want %q in\n%s", want, said)
		}
	}
}

// After a lock-out, the ACL file has the user default, whose password must not fall behind its own file.
func TestDefaultPasswordAfterLockOut(t *testing.T) {
	out := withBucket(t)
	mustRun(t, Command{Out: out, LockOut: []string{operatorFolder}})
	old := strings.TrimSpace(contents(t, out)["private/default.password"])
	must(t, os.WriteFile(filepath.Join(out, vaultFolder, "default.password"), []byte("next\n"), 0o600))
	said := mustRun(t, Command{Out: out})
	users := contents(t, out)["a/"+usersFile]
	if !strings.Contains(users, checksum([]byte("next"))) || strings.Contains(users, checksum([]byte(old))) || !strings.Contains(said, "for user in default;") {
		t.Errorf("got\n%s\nafter\n%s", users, said)
	}
}

// An application is revoked by the rule off in the ACL file, which a lock-out keeps. The operator's user has to stay on.
func TestDisabledUserInFile(t *testing.T) {
	out := withBucket(t)
	disable := func(user string) {
		users := strings.Replace(contents(t, out)["private/"+usersFile], user+" on", user+" off", 1)
		must(t, os.WriteFile(filepath.Join(out, vaultFolder, usersFile), []byte(users), 0o600))
	}
	disable("blog")
	for _, c := range []Command{{Out: out}, {Out: out, LockOut: []string{"a"}}} {
		if said := mustRun(t, c); !warns(said) || !strings.Contains(contents(t, out)["b/"+usersFile], "user blog off") {
			t.Error(said)
		}
	}
	disable(operatorUser)
	wantRefusal(t, Command{Out: out}, "does not admit the user operator")
}
