package main

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"holdfast/cluster/peertls"
	"holdfast/test/kit/harness"
)

// A node that others can reach needs a secret or certificates. On loopback it says that it has none.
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
		case allowed && (err != nil || !strings.Contains(log.String(), "not encrypted: give --secret-file")):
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
	for want, s := range map[string]busCredentials{
		"not both":                   {Secret: secret, SecretFile: "file"},
		"a secret or certificates":   {Secret: secret, PeerCert: "cert"},
		"--peer-key and --peer-ca":   {PeerCert: "cert"},
		"need --peer-cert":           {PeerName: "holdfast"},
		"short: line 1 is no secret": {SecretFile: short},
		"secret: line 1 is no":       {Secret: "four"},
		"no such file or directory":  {SecretFile: filepath.Join(t.TempDir(), "none", "secret")},
		"certificate none with key ": {PeerCert: "none", PeerKey: "none", PeerCA: "none"},
	} {
		if _, err := (&settings{busCredentials: s}).credentials(slog.New(slog.DiscardHandler), "127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), want) {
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
	s := settings{busCredentials: busCredentials{PeerCert: certificate, PeerKey: key, PeerCA: ca.File, PeerName: "n1"}}
	if c, err := s.credentials(slog.New(slog.DiscardHandler), ":16379"); err != nil || c() == nil {
		t.Errorf("%v", err)
	}
	s.PeerName = "n2"
	if _, err := s.credentials(slog.New(slog.DiscardHandler), ":16379"); err == nil || !strings.Contains(err.Error(), "not n2") {
		t.Errorf("with another name: %v", err)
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
				if err := makeSecret(slog.New(slog.DiscardHandler), file); err != nil {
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
