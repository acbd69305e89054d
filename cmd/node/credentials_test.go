package main

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/cluster/peertls"
	"holdfast/cmd/node/internal/cli"
	"holdfast/resp/text/texttest"
	"holdfast/test/kit/harness"
)

// A node that others can reach needs a secret or certificates.
func TestPlainOnlyOnLoopback(t *testing.T) {
	for bus, allowed := range map[string]bool{
		"127.0.0.1:16379": true, "127.0.0.2:16379": true, "[::1]:16379": true, "localhost:16379": true,
		":16379": false, "0.0.0.0:16379": false, "[::]:16379": false, "10.0.0.1:16379": false, "node1:16379": false, "": false,
	} {
		var log bytes.Buffer
		c, err := (&settings{Join: []string{"a", "b"}}).credentials(slog.New(slog.NewTextHandler(&log, nil)), bus)
		switch {
		case c != nil:
			t.Errorf("%q: credentials out of nothing", bus)
		case allowed && (err != nil || log.Len() > 0):
			t.Errorf("%q: %v, logged %q", bus, err, &log)
		case !allowed && (err == nil || !strings.Contains(err.Error(), "holdfast --secret-file FILE")):
			t.Errorf("%q: %v", bus, err)
		}
	}
}

func TestCredentialsRefused(t *testing.T) {
	short := filepath.Join(t.TempDir(), "short")
	if err := os.WriteFile(short, []byte("password\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	secret := peertls.NewSecret()
	for want, s := range map[string]cli.BusCredentials{
		"not both":                   {Secret: secret, SecretFile: "file"},
		"a secret or certificates":   {Secret: secret, PeerCert: "cert"},
		"--peer-key and --peer-ca":   {PeerCert: "cert"},
		"need --peer-cert":           {PeerName: "holdfast"},
		"short: line 1 is no secret": {SecretFile: short},
		"secret: line 1 is no":       {Secret: "four"},
		"no such file or directory":  {SecretFile: filepath.Join(t.TempDir(), "none", "secret")},
		"certificate none with key ": {PeerCert: "none", PeerKey: "none", PeerCA: "none"},
	} {
		if _, err := (&settings{BusCredentials: s}).credentials(slog.New(slog.DiscardHandler), "127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestPeerCertificate(t *testing.T) {
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	certificate, key, err := ca.Issue(filepath.Join(dir, "n1"), "n1", 1<<40)
	if err != nil {
		t.Fatal(err)
	}
	s := settings{BusCredentials: cli.BusCredentials{PeerCert: certificate, PeerKey: key, PeerCA: ca.File, PeerName: "n1"}}
	if c, err := s.credentials(slog.New(slog.DiscardHandler), ":16379"); err != nil || c() == nil {
		t.Errorf("%v", err)
	}
	s.PeerName = "n2"
	if _, err := s.credentials(slog.New(slog.DiscardHandler), ":16379"); err == nil || !strings.Contains(err.Error(), "not n2") {
		t.Errorf("with another name: %v", err)
	}
}

func TestPasswordFile(t *testing.T) {
	forms := texttest.Forms("\n#pä ss \n\n")
	for name, data := range forms {
		if got, err := (&agentCommand{ClusterFlags: cli.ClusterFlags{PasswordFile: tempFile(t, string(data))}}).password(); err != nil || got != "#pä ss" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	if got, err := (&agentCommand{ClusterFlags: cli.ClusterFlags{PasswordFile: tempFile(t, "a\xe9\n")}}).password(); err != nil || got != "a\xe9" {
		t.Errorf("a binary password: got %q, %v", got, err)
	}
	if _, err := cli.ParsePassword([]byte("a\n# May")); err == nil || !strings.Contains(err.Error(), "line 2 looks like a comment") {
		t.Errorf("got %v", err)
	}
}
