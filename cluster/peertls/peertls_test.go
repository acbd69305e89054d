package peertls

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func secrets(t *testing.T, text string) *Credentials {
	t.Helper()
	c, err := FromSecrets(text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// connect returns both ends of a connection.
func connect(t *testing.T) (near, far net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if near, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if far, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	return near, far
}

// meet connects two nodes. Each returns nil once it has read a byte of the other.
func meet(t *testing.T, dials, accepts *Credentials) (dialled, accepted error) {
	near, far := connect(t)
	defer near.Close() // later than both have read why they are refused
	defer far.Close()
	done := make(chan error, 1)
	go func() { done <- greet(accepts, far, true) }()
	dialled = greet(dials, near, false)
	return dialled, <-done
}

func greet(c *Credentials, raw net.Conn, accepted bool) error {
	raw.SetDeadline(time.Now().Add(wait.Timeout))
	conn, err := c.Handshake(raw, accepted)
	if err != nil {
		return err
	}
	wrote := make(chan struct{})
	go func() { conn.Write([]byte{1}); close(wrote) }()
	_, err = conn.Read(make([]byte, 1))
	<-wrote
	return Explain(err)
}

// Two nodes talk to each other if and only if each accepts the secret that the other shows.
func TestSecrets(t *testing.T) {
	words := []string{NewSecret(), NewSecret(), NewSecret()}
	seed := rand.Uint64()
	dice := rand.New(rand.NewPCG(seed, 0))
	met := map[bool]int{}
	for range 100 {
		var files [2][]string
		for i := range files {
			for _, word := range dice.Perm(len(words))[:1+dice.IntN(len(words))] {
				files[i] = append(files[i], words[word])
			}
		}
		texts := [2]string{strings.Join(files[0], "\n"), strings.Join(files[1], " ")}
		want := strings.Contains(texts[1], files[0][0]) && strings.Contains(texts[0], files[1][0])
		dialled, accepted := meet(t, secrets(t, texts[0]), secrets(t, texts[1]))
		if got := dialled == nil && accepted == nil; got != want || !want && (dialled == nil || accepted == nil) {
			t.Fatalf("seed %d: %q meets %q: %v, %v", seed, files[0], files[1], dialled, accepted)
		}
		for _, err := range []error{dialled, accepted} { // one has refused the other, or both have
			if !want && !strings.Contains(err.Error(), "both need the same secret") {
				t.Errorf("%v does not say what to do", err)
			}
		}
		met[want]++
	}
	if met[true] == 0 || met[false] == 0 {
		t.Errorf("seed %d: always the same outcome: %v", seed, met)
	}
}

// Nodes of all versions derive the same key, or an upgrade would split the cluster.
func TestDerivedKey(t *testing.T) {
	const want = "8edf7572a2744c5883d03488b3a131e764691ed31403a9d9e591833b6ee367f4"
	key, err := deriveKey("a secret that never changes, for this test")
	if err != nil {
		t.Fatal(err)
	}
	if got := hex.EncodeToString(key.Public().(ed25519.PublicKey)); got != want {
		t.Errorf("the key is %s, want %s", got, want)
	}
}

func TestBadSecrets(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "no secret",
		" \n":                           "no secret",
		"short":                         "secret 1 has 5 characters",
		NewSecret() + "\n" + "password": "secret 2 has 8 characters",
	} {
		if _, err := FromSecrets(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if a, b := NewSecret(), NewSecret(); a == b || len(a) < MinSecret {
		t.Errorf("new secrets: %q, %q", a, b)
	}
}

// Others without TLS, without a certificate, or with an older version of TLS do not get in.
func TestStrangers(t *testing.T) {
	node := secrets(t, NewSecret())
	for name, attack := range map[string]func(net.Conn) error{
		"no certificate": func(raw net.Conn) error {
			conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
			if err := conn.Handshake(); err != nil {
				return err
			}
			_, err := conn.Read(make([]byte, 1))
			return err
		},
		"TLS 1.2": func(raw net.Conn) error {
			return tls.Client(raw, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}).Handshake()
		},
		"no TLS": func(raw net.Conn) error {
			go raw.Write([]byte("HOLDFAST\x01L"))
			var answer [1]byte
			if _, err := raw.Read(answer[:]); err != nil || answer[0] != Alert {
				t.Errorf("without TLS: %v, %v", answer, err)
			}
			return ErrPlain
		},
	} {
		near, far := connect(t)
		near.SetDeadline(time.Now().Add(wait.Timeout))
		done := make(chan error, 1)
		go func() { done <- greet(node, far, true) }()
		if err := attack(near); err == nil {
			t.Errorf("%s: got in", name)
		}
		near.Close()
		defer far.Close()
		if err := <-done; err == nil {
			t.Errorf("%s: the node has noticed nothing", name)
		}
	}
}

// authority issues certificates to nodes.
type authority struct {
	*harness.CA
	root  string   // file of the CA that nodes trust
	chain []string // files of the certificates between it and those of nodes
}

func newCA(t *testing.T) *authority {
	t.Helper()
	ca, err := harness.NewCA(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	return &authority{CA: ca, root: ca.File}
}

func (a *authority) below(t *testing.T) *authority {
	t.Helper()
	ca, err := a.Below(t.TempDir(), "below")
	if err != nil {
		t.Fatal(err)
	}
	return &authority{ca, a.root, append([]string{ca.File}, a.chain...)}
}

// node writes the files of a node that trusts this CA and others.
func (a *authority) node(t *testing.T, name string, valid time.Duration, others ...*authority) Files {
	t.Helper()
	dir := t.TempDir()
	certificate, key, err := a.Issue(filepath.Join(dir, "node"), name, valid)
	if err != nil {
		t.Fatal(err)
	}
	trusted := []string{a.root}
	for _, other := range others {
		trusted = append(trusted, other.root)
	}
	f := Files{Certificate: filepath.Join(dir, "chain"), Key: key, CA: filepath.Join(dir, "trusted")}
	join(t, f.Certificate, append([]string{certificate}, a.chain...))
	join(t, f.CA, trusted)
	return f
}

func join(t *testing.T, to string, files []string) {
	t.Helper()
	var all []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	if err := os.WriteFile(to, all, 0o600); err != nil {
		t.Fatal(err)
	}
}

func fromFiles(t *testing.T, f Files) *Credentials {
	t.Helper()
	c, err := FromFiles(f)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCertificates(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	node := fromFiles(t, ca.node(t, "n1.holdfast", time.Hour))
	named := ca.node(t, "n1.holdfast", time.Hour)
	named.Name = "n1.holdfast"
	for _, test := range []struct {
		name         string
		one, another *Credentials
		want         string // "" if they accept each other
	}{
		{"same CA", node, fromFiles(t, ca.node(t, "n2", time.Hour)), ""},
		{"a certificate between", node, fromFiles(t, ca.below(t).below(t).node(t, "n2", time.Hour)), ""},
		{"another CA", node, fromFiles(t, other.node(t, "n2", time.Hour)), "certificates of the same CA"},
		{"only one accepts both CAs", node, fromFiles(t, other.node(t, "n2", time.Hour, ca)), "certificates of the same CA"},
		{"both accept both CAs", fromFiles(t, ca.node(t, "n1", time.Hour, other)), fromFiles(t, other.node(t, "n2", time.Hour, ca)), ""},
		{"the name", fromFiles(t, named), node, ""},
		{"another name", fromFiles(t, named), fromFiles(t, ca.node(t, "www", time.Hour)), "www, not n1.holdfast"},
		{"a secret", node, secrets(t, NewSecret()), "the same secret"},
	} {
		for _, pair := range [][2]*Credentials{{test.one, test.another}, {test.another, test.one}} {
			dialled, accepted := meet(t, pair[0], pair[1])
			err := errors.Join(dialled, accepted)
			if test.want == "" && err != nil || test.want != "" && (dialled == nil || accepted == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("%s: %v and %v, want %q", test.name, dialled, accepted, test.want)
			}
		}
	}
}

// Credentials that were loaded in time are refused once they have expired.
func TestCertificateExpires(t *testing.T) { synctest.Test(t, testCertificateExpires) }

func testCertificateExpires(t *testing.T) {
	ca := newCA(t)
	node, short := fromFiles(t, ca.node(t, "n2.holdfast", time.Hour)), fromFiles(t, ca.node(t, "n1.holdfast", time.Minute))
	for _, pair := range [][2]*Credentials{{node, short}, {short, node}} {
		if err := errors.Join(meet(t, pair[0], pair[1])); err != nil {
			t.Errorf("still valid: %v", err)
		}
	}
	time.Sleep(time.Until(short.Expires) + 10*time.Millisecond)
	if dialled, accepted := meet(t, short, node); accepted == nil || !strings.Contains(accepted.Error(), "expired or not yet valid") {
		t.Errorf("an expired certificate: %v and %v", dialled, accepted)
	}
}

// A node does not start with a certificate that the others would refuse.
func TestOwnCertificate(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	foreign, named := ca.node(t, "n1", time.Hour), ca.node(t, "n1", time.Hour)
	foreign.CA = other.node(t, "n2", time.Hour).CA
	named.Name = "holdfast"
	noCA, otherKey := ca.node(t, "n1", time.Hour), ca.node(t, "n1", time.Hour)
	noCA.CA, otherKey.Key = noCA.Key, foreign.Key
	for want, files := range map[string]Files{
		"unknown authority": foreign,
		"not holdfast":      named,
		"expired":           ca.node(t, "n1", -time.Second),
		"no certificate":    noCA,
		"does not match":    otherKey,
	} {
		if _, err := FromFiles(files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// A node is refused as soon as the first certificate on its way to the CA has expired.
func TestExpires(t *testing.T) {
	ca := newCA(t)
	between := ca.below(t) // for an hour, as the CA
	for valid, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, 48 * time.Hour: time.Hour} {
		got := time.Until(fromFiles(t, between.node(t, "n1", valid)).Expires)
		if got > want || got < want-10*time.Second {
			t.Errorf("a certificate for %v: accepted for %v, want %v", valid, got, want)
		}
	}
	if c := secrets(t, NewSecret()); !c.Expires.IsZero() {
		t.Errorf("a secret expires at %v", c.Expires)
	}
}
