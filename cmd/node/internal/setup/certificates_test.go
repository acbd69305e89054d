package setup

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// ownCA returns the flags for an intermediate CA, and the file of its root.
func ownCA(t *testing.T, alter func(*x509.Certificate)) (c Command, rootFile string) {
	v := &vault{unsaved: map[string][]byte{}}
	i := issuer{vault: v, now: time.Now()}
	authority := func(name string) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: i.now.Add(100 * day), IsCA: true, BasicConstraintsValid: true}
	}
	var err error
	i.key, err = i.makeKey("root")
	must(t, err)
	root, err := i.sign(authority("root"), authority("root"), i.key.Public())
	must(t, err)
	key, err := i.makeKey("intermediate")
	must(t, err)
	template := authority("intermediate")
	alter(template)
	intermediate, err := i.sign(template, root, key.Public())
	must(t, err)
	chain := []*x509.Certificate{intermediate, root}
	c = Command{Out: t.TempDir(), Hosts: three, CACert: fileWith(t, string(encode(chain))), CAKey: fileWith(t, string(v.unsaved["intermediate"]))}
	return c, fileWith(t, string(encode(chain[1:])))
}

func TestOwnCA(t *testing.T) {
	c, root := ownCA(t, func(*x509.Certificate) {})
	mustRun(t, c)
	mustRun(t, c)
	mustRun(t, Command{Out: c.Out, BackupTo: "/mnt/backups"}) // needs no key
	five := Command{Out: c.Out, Hosts: []string{"a,b,c,d,e"}}
	wantRefusal(t, five, "give --ca-key")
	five.CAKey = c.CAKey
	mustRun(t, five)
	wantTrusted(t, c.Out, root, five.Hosts, time.Now())
	key, err := readText(c.CAKey)
	must(t, err)
	for name, content := range contents(t, c.Out) {
		if strings.Contains(content, strings.TrimSpace(string(key))) {
			t.Errorf("%s has the CA's key", name)
		}
	}
}

func TestRebuildKeepsOwnCA(t *testing.T) {
	c, root := ownCA(t, func(*x509.Certificate) {})
	mustRun(t, c)
	for lost, key := range map[string]string{secretFile: "", "": c.CAKey} {
		must(t, os.RemoveAll(filepath.Join(c.Out, vaultFolder, lost)))
		mustRun(t, Command{Out: c.Out, Rebuild: true, CAKey: key})
		if said := mustRun(t, Command{Out: c.Out, Renew: true, CAKey: c.CAKey}); strings.Contains(said, ".new") {
			t.Error(said)
		}
		wantTrusted(t, c.Out, root, three, time.Now())
	}
}

func TestCAThatOpenSSLRefuses(t *testing.T) {
	c, _ := ownCA(t, func(*x509.Certificate) {})
	intermediate, _, err := readPair(c.CACert, c.CAKey)
	must(t, err)
	c.CACert = fileWith(t, string(encode([]*x509.Certificate{intermediate})))
	if said := mustRun(t, c); !strings.Contains(said, "no key usage") || !strings.Contains(said, "up to the root") {
		t.Error(said)
	}
}

func TestUnfitCA(t *testing.T) {
	for want, alter := range map[string]func(*x509.Certificate){
		"not that of a CA": func(c *x509.Certificate) { c.IsCA = false },
		"valid only until": func(c *x509.Certificate) { c.NotAfter = time.Now().Add(day) },
		"not permitted":    func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.com"} },
		"key usage":        func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning} },
	} {
		c, _ := ownCA(t, alter)
		wantRefusal(t, c, want)
	}
}
