package e2e

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// runDebug runs holdfast debug in a directory, and returns its standard output and error.
func runDebug(dir string, args ...string) (stdout, stderr string, err error) {
	var out, complaints strings.Builder
	command := exec.Command(suite.Binary, append([]string{"debug"}, args...)...)
	command.Dir, command.Env, command.Stdout, command.Stderr = dir, harness.Environment(), &out, &complaints
	err = command.Run()
	return out.String(), complaints.String(), err
}

// debugArchive runs holdfast debug, and returns the files of its archive.
func debugArchive(t *testing.T, args ...string) map[string]string {
	t.Helper()
	archive, said, err := runDebug(t.TempDir(), append(args, "-")...)
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	files := unpack(t, []byte(archive))
	if !strings.HasSuffix(said, files["contents.txt"]) {
		t.Errorf("the command says %q, and the archive %q", said, files["contents.txt"])
	}
	return files
}

// unpack returns the files of a zip archive by name, with the profiles decompressed.
func unpack(t *testing.T, archive []byte) map[string]string {
	t.Helper()
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	must(t, err)
	files := map[string]string{}
	for _, file := range r.File {
		content, err := fs.ReadFile(r, file.Name)
		must(t, err)
		if strings.HasSuffix(file.Name, ".pprof") {
			profile, err := gzip.NewReader(bytes.NewReader(content))
			must(t, err)
			content, err = io.ReadAll(profile)
			must(t, err)
		}
		files[file.Name] = string(content)
	}
	return files
}

// wantReports checks that an archive has all files of the nodes, and none of any other.
func wantReports(t *testing.T, files map[string]string, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		wants := map[string]string{
			"status.json": `"Node": "` + n.Name + `"`, "settings.json": n.Addr, "metrics.txt": "holdfast_has_leader", "log.jsonl": `"msg":"serving"`,
			"cpu.pprof": "nanoseconds", "heap.pprof": "inuse_space", "goroutines.txt": "holdfast/resp.(*Server).tick",
		}
		for name, want := range wants {
			if got := files["nodes/"+n.Name+"/"+name]; !strings.Contains(got, want) {
				t.Errorf("%s of %s lacks %s: %.300q\n%s", name, n, want, got, files["contents.txt"])
			}
		}
	}
	if len(files) != 7*len(nodes)+1 {
		t.Errorf("the archive has %d files for %d nodes:\n%s", len(files), len(nodes), files["contents.txt"])
	}
}

// A run that fails leaves the directory as it was.
func TestDebugRefusals(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	n := c.Nodes[0]
	suite.MustDo(t, n, "ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all", "-@dangerous", "+info", "+role")
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "taken.zip"), []byte("earlier"), 0o600))
	for args, want := range map[string]string{
		"--user shop --password secret":         "NOPERM",
		"--user shop --password secret new.zip": "NOPERM",
		"taken.zip":                             "file exists",
		"missing/new.zip":                       "no such file",
	} {
		if _, said, err := runDebug(dir, append(strings.Fields(args), "--nodes", n.Addr)...); err == nil || !strings.Contains(said, want) {
			t.Errorf("%s: got %v, %q; want %q", args, err, said, want)
		}
	}
	left, _ := os.ReadDir(dir)
	if content, _ := os.ReadFile(filepath.Join(dir, "taken.zip")); len(left) != 1 || string(content) != "earlier" {
		t.Errorf("the directory has %v, and taken.zip %q", left, content)
	}
}
