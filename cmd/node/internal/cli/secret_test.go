package cli

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"holdfast/resp/text/texttest"
)

func TestSecretFile(t *testing.T) {
	a, b := strings.Repeat("a", 22), strings.Repeat("b", 22)
	for name, data := range texttest.Forms("# see https://wiki.example.com/holdfast\n\t" + a + " \n\n" + b) {
		if got, err := ParseSecrets(data); err != nil || !slices.Equal(got, []string{a, b}) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	if got, err := ParseSecrets([]byte("#" + a)); err != nil || !slices.Equal(got, []string{"#" + a}) {
		t.Errorf("the only line is no comment: got %q, %v", got, err)
	}
	for data, want := range map[string]string{
		a + "\n#" + b: "line 2 could be a secret or a comment", a + " # May": "line 1 is no secret", "\n\xe9" + a: "line 2 is not UTF-8",
	} {
		if _, err := ParseSecrets([]byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", data, err, want)
		}
	}
}

func TestQuotedSecret(t *testing.T) {
	secret := strings.Repeat("a", 22)
	for value, warns := range map[string]bool{secret: false, `"` + secret + `"`: true, "“" + secret + "”": true} {
		for _, flags := range []BusCredentials{{Secret: value}, {SecretFile: tempFile(t, value+"\n")}} {
			var said strings.Builder
			_, err := flags.Load(slog.New(slog.NewTextHandler(&said, nil)))
			if err != nil || strings.Contains(said.String(), "has quotes") != warns || strings.Contains(said.String(), secret) {
				t.Errorf("%s: got %v and the log %q", value, err, &said)
			}
		}
	}
}

// Nodes that start at the same time, with a directory that they share, all get the same secret. Only its
// owner can read it, and a file that is there stays as it is.
func TestMakeSecret(t *testing.T) {
	for range 20 {
		dir := t.TempDir()
		file := filepath.Join(dir, "secret")
		var read [8]string
		var wg sync.WaitGroup
		for i := range read {
			wg.Go(func() {
				if err := MakeSecret(slog.New(slog.DiscardHandler), file); err != nil {
					t.Error(err)
				}
				text, err := os.ReadFile(file)
				if err != nil {
					t.Error(err)
				}
				read[i] = string(text)
			})
		}
		wg.Wait()
		for _, text := range read {
			if text != read[0] || len(text) < 23 {
				t.Fatalf("the nodes have read %q", read)
			}
		}
		info, err := os.Stat(file)
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("mode %v, %v", info.Mode(), err)
		}
		if files, _ := os.ReadDir(dir); len(files) != 1 {
			t.Errorf("left behind: %v", files)
		}
	}
}
