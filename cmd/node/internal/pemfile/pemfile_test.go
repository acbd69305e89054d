package pemfile

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/resp/text/texttest"
	"holdfast/test/kit/harness"
)

// bundle returns two certificates and the key of the first.
func bundle(t *testing.T) string {
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(filepath.Join(dir, "n"), "n", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	var all string
	for _, file := range []string{cert, ca.File, key} {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all += string(data)
	}
	return all
}

func write(t *testing.T, data []byte) string {
	file := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func formsOf(clean string) map[string][]byte {
	forms := texttest.Forms(clean)
	for _, end := range []string{"\n\t  ", " \n\n", `\n`, `\r\n`, " ", ""} {
		forms["line end "+end] = []byte(strings.ReplaceAll(clean, "\n", end))
	}
	forms["with a description"] = []byte("subject=CN = Z\xfcrich\n" + clean)
	return forms
}

func TestEveryForm(t *testing.T) {
	clean := bundle(t)
	want, err := Pool(write(t, []byte(clean)))
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range formsOf(clean) {
		file := write(t, data)
		pair, err := KeyPair(file, file)
		pool, poolErr := Pool(file)
		if err != nil || poolErr != nil || len(pair.Certificate) != 2 || !pool.Equal(want) {
			t.Errorf("%q: %d certificates, %v, %v", name, len(pair.Certificate), err, poolErr)
		}
	}
}

func TestCauses(t *testing.T) {
	clean := bundle(t)
	first, _ := pem.Decode([]byte(clean))
	for want, key := range map[string]string{
		"is not PEM: convert DER":     string(first.Bytes),
		"begins in line 2 is damaged": "\n" + clean[:100],
		"has no BEGIN line":           "",
		"has a passphrase":            strings.ReplaceAll(string(pem.EncodeToMemory(first)), "CERTIFICATE", "ENCRYPTED PRIVATE KEY"),
	} {
		if _, err := KeyPair(write(t, []byte(clean)), write(t, []byte(key))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// The traditional form of an encrypted key has headers, which package pem accepts only on the lines right after BEGIN.
func TestTraditionalPassphrase(t *testing.T) {
	cert := write(t, []byte(bundle(t)))
	headers := map[string]string{"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-256-CBC,00112233445566778899AABBCCDDEEFF"}
	key := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Headers: headers, Bytes: make([]byte, 96)}))
	for name, data := range formsOf(key) {
		if _, err := KeyPair(cert, write(t, data)); err == nil || !strings.Contains(err.Error(), "has a passphrase") {
			t.Errorf("%q: %v", name, err)
		}
	}
}
