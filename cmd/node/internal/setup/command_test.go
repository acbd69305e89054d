package setup

import (
	"crypto/x509"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/conf"
	"holdfast/cmd/node/internal/pemfile"
	"holdfast/test/kit/need"
)

var three = []string{"a,b,c"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustRun(t *testing.T, c Command) string {
	t.Helper()
	var out strings.Builder
	must(t, c.run(&out, time.Now()))
	return out.String()
}

func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// contents reads a tree, of which only the owner may read anything.
func contents(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if info, _ := entry.Info(); info.Mode()&0o077 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		if data, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			files[name] = string(data)
		}
		return nil
	}))
	return files
}

// wantRefusal also checks that no file has changed.
func wantRefusal(t *testing.T, c Command, want string) {
	t.Helper()
	before := contents(t, c.Out)
	if err := c.run(io.Discard, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%+v: got %v, want %q", c, err, want)
	}
	if !maps.Equal(before, contents(t, c.Out)) {
		t.Errorf("%+v was refused, but has changed files", c)
	}
}

// wantTrusted checks each node's certificate for each name, as a client with some CAs would.
func wantTrusted(t *testing.T, out, caFile string, list []string, at time.Time) {
	t.Helper()
	roots, err := pemfile.Pool(caFile)
	must(t, err)
	hosts, err := parseHosts(list, defaultPort)
	must(t, err)
	for _, h := range hosts {
		certFile := filepath.Join(out, h.ID(), "node.crt")
		leaf, _, err := readPair(certFile, filepath.Join(out, h.ID(), "node.key"))
		must(t, err)
		chain, err := pemfile.Pool(certFile)
		must(t, err)
		for _, named := range hosts {
			_, err := leaf.Verify(x509.VerifyOptions{DNSName: named.Name, Roots: roots, Intermediates: chain, CurrentTime: at})
			must(t, err)
		}
	}
}

// mayHold says which folders beside the vault need a secret.
func mayHold(folder, secret string) bool {
	isNode := !slices.Contains([]string{applicationFolder, operatorFolder, monitoringFolder}, folder)
	ofAllNodes := slices.Contains([]string{secretFile, backupKeyFile, s3KeysFile, "default.password"}, secret)
	return isNode && ofAllNodes || secret == folder+".password" || secret == "node-"+folder+".key"
}

// Whatever the runs ask for, no secret changes or reaches a folder that does not need it, and the certificates fit.
func TestRandomRuns(t *testing.T) {
	seed := need.Seed(t)
	t.Log("seed", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	out, now, hosts := t.TempDir(), time.Now(), []string{"a", "B.example.", "10.0.0.3"}
	keys := fileWith(t, "AWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY=hush\r\n")
	isSecret := regexp.MustCompile(`^private/.*\.(key|secret|password|env)$`)
	secrets := map[string]string{}
	for step := range 20 {
		c := Command{Out: out, Renew: dice.IntN(5) == 0}
		switch dice.IntN(6) {
		case 0:
			hosts = append(hosts, fmt.Sprintf("[fd00::%d]:7000", step+1))
		case 1:
			hosts[dice.IntN(len(hosts))] = fmt.Sprint("db-", step)
		case 2:
			c.BackupTo, c.BackupS3KeysFile = "s3://bucket/my shop", keys
		case 3:
			c.BackupTo = "/mnt/backups"
		case 4:
			must(t, os.RemoveAll(filepath.Join(out, applicationFolder)))
		}
		now, c.Hosts = now.Add(time.Duration(dice.IntN(170))*day), hosts
		var printed strings.Builder
		must(t, c.run(&printed, now))
		wantTrusted(t, out, filepath.Join(out, applicationFolder, caCertFile), hosts, now.Add(renewWithin))
		files := contents(t, out)
		for name, content := range files {
			if isSecret.MatchString(name) && secrets[name] == "" {
				secrets[name] = content
			}
		}
		for name, secret := range secrets {
			if files[name] != secret || strings.Contains(printed.String(), strings.TrimSpace(secret)) {
				t.Fatalf("step %d has changed or printed %s", step, name)
			}
			for path, content := range files {
				folder := filepath.Dir(path)
				if folder != vaultFolder && strings.Contains(content, secret) && !mayHold(folder, filepath.Base(name)) {
					t.Fatalf("step %d has put %s into %s", step, name, path)
				}
			}
		}
		must(t, (&Command{Out: out}).run(io.Discard, now))
		if folders, _ := filepath.Glob(filepath.Join(out, "*", "node.key")); len(folders) != len(hosts) || !maps.Equal(files, contents(t, out)) {
			t.Fatalf("step %d has left %v, or a repetition has changed something", step, folders)
		}
	}
}

func TestRenewalChangesOnlyCertificates(t *testing.T) {
	out := t.TempDir()
	mustRun(t, Command{Out: out, Hosts: three})
	before := contents(t, out)
	mustRun(t, Command{Out: out, Renew: true})
	isRenewed := regexp.MustCompile(`node.*\.crt$|node.manifest|plan.json`)
	for name, content := range contents(t, out) {
		if changed := content != before[name]; changed != isRenewed.MatchString(name) {
			t.Errorf("%s has changed: %v", name, changed)
		}
	}
}

func TestEditsStay(t *testing.T) {
	out := t.TempDir()
	mustRun(t, Command{Out: out, Hosts: three})
	edited := contents(t, out)["a/holdfast.conf"] + "maxmemory 1gb\n"
	must(t, os.WriteFile(filepath.Join(out, "a/holdfast.conf"), []byte(edited), 0o600))
	if said := mustRun(t, Command{Out: out, Renew: true}); strings.Contains(said, "edited") {
		t.Errorf("a renewal does not concern the settings, but:\n%s", said)
	}
	said := mustRun(t, Command{Out: out, Hosts: []string{"a,b,c,d"}})
	files := contents(t, out)
	if files["a/holdfast.conf"] != edited || !strings.Contains(files["a/holdfast.conf.new"], "d:16379") || !strings.Contains(said, "a/holdfast.conf.new") {
		t.Errorf("got\n%s\nafter\n%s", files["a/holdfast.conf"], said)
	}
}

func TestRunsAtOnce(t *testing.T) {
	out := t.TempDir()
	var runs sync.WaitGroup
	for range 4 {
		runs.Go(func() { (&Command{Out: out, Hosts: three}).run(io.Discard, time.Now()) })
	}
	runs.Wait()
	if said := mustRun(t, Command{Out: out}); !strings.Contains(said, "is up to date") {
		t.Error(said)
	}
	wantTrusted(t, out, filepath.Join(out, operatorFolder, caCertFile), three, time.Now())
}

func TestWrongFlags(t *testing.T) {
	for hosts, want := range map[string]string{
		"": "at least three", "a,b": "at least three", "a,b,A": "twice", "a:7001,a:7002,a:7003": "local up", "a,b,localhost": "loopback",
		"a,b,..": "one host", "a,b,-oProxy": "one host", "a,b,10.0.0.256": "one host", "a,b,0.0.0.0": "one host", "a,b,:7000": "one host",
		"a,b,$(id)": "address 3", "a,b,root@c": "no user", "a,b,private": "another folder", "a,b,c:60000": "port", "a,b,c:8080": "port",
		"a,b," + strings.Repeat("c", 65): "64 characters",
	} {
		wantRefusal(t, Command{Out: t.TempDir(), Hosts: []string{hosts}}, want)
	}
	for want, c := range map[string]Command{
		"absolute path":     {BackupTo: "backups"},
		"name a mount":      {BackupTo: "/var/lib/holdfast/backups"},
		"a bucket needs":    {BackupTo: "s3://bucket"},
		"want the lines":    {BackupTo: "s3://bucket", BackupAccess: cli.BackupAccess{BackupS3KeysFile: fileWith(t, "hush")}},
		"age-keygen":        {BackupTo: "/mnt/b", BackupAccess: cli.BackupAccess{BackupKeyFile: fileWith(t, "hush")}},
		"need --backup-to":  {BackupAccess: cli.BackupAccess{BackupS3Region: "eu"}},
		"needs --backup-to": {BackupAccess: cli.BackupAccess{BackupKeyFile: "key"}},
		"or neither":        {CAKey: "key"},
		"not PEM":           {CACert: fileWith(t, "hush"), CAKey: "key"},
	} {
		c.Out, c.Hosts = t.TempDir(), three
		wantRefusal(t, c, want)
	}
}

func TestWrongSecondRun(t *testing.T) {
	out, other := t.TempDir(), t.TempDir()
	mustRun(t, Command{Out: out, Hosts: three, BackupTo: "/mnt/b"})
	mustRun(t, Command{Out: other, Hosts: three})
	wantRefusal(t, Command{Out: out, Hosts: []string{"d"}}, "list those too")
	wantRefusal(t, Command{Out: out, Hosts: []string{"x,y,z"}}, "its own --out")
	wantRefusal(t, Command{Out: out, CACert: other + "/private/ca.crt"}, "trust another CA")
	wantRefusal(t, Command{Out: out, BackupTo: "/mnt/b", BackupAccess: cli.BackupAccess{BackupKeyFile: other + "/private/backup.key"}}, "another backup key")
	for name, want := range map[string]string{
		planFile: "put that folder back", secretFile: "put it back", "operator.password": "put it back", caKeyFile: "give --ca-key",
		caCertFile: caCertFile, usersFile: usersFile,
	} {
		path := filepath.Join(out, vaultFolder, name)
		must(t, os.Rename(path, path+".away"))
		wantRefusal(t, Command{Out: out, Renew: true}, want)
		must(t, os.Rename(path+".away", path))
	}
	must(t, os.WriteFile(out+"/private/application.password", []byte("new\n"), 0o600))
	wantRefusal(t, Command{Out: out}, "does not admit the user application")
}

func FuzzSettingValue(f *testing.F) {
	for _, value := range []string{"plain", "", "two words", "#", "= x", "a\nid b", `"\x41'`, "${HOME}", "\xff“"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		lines, err := conf.Parse([]byte("name " + settingValue(value) + "\n"))
		if err != nil || len(lines) != 1 || !slices.Equal(lines[0].Words, []string{value}) {
			t.Errorf("%q is read as %+v, %v", value, lines, err)
		}
	})
}
