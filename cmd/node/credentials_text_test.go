package main

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"holdfast/resp/text/texttest"
)

func TestSecretFile(t *testing.T) {
	a, b := strings.Repeat("a", 22), strings.Repeat("b", 22)
	for name, data := range texttest.Forms("# see https://wiki.example.com/holdfast\n\t" + a + " \n\n" + b) {
		if got, err := parseSecrets(data); err != nil || !slices.Equal(got, []string{a, b}) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	if got, err := parseSecrets([]byte("#" + a)); err != nil || !slices.Equal(got, []string{"#" + a}) {
		t.Errorf("the only line is no comment: got %q, %v", got, err)
	}
	for data, want := range map[string]string{
		a + "\n#" + b: "line 2 could be a secret or a comment", a + " # May": "line 1 is no secret", "\n\xe9" + a: "line 2 is not UTF-8",
	} {
		if _, err := parseSecrets([]byte(data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", data, err, want)
		}
	}
}

func TestQuotedSecret(t *testing.T) {
	secret := strings.Repeat("a", 22)
	for value, warns := range map[string]bool{secret: false, `"` + secret + `"`: true, "“" + secret + "”": true} {
		for _, flags := range []busCredentials{{Secret: value}, {SecretFile: tempFile(t, value+"\n")}} {
			var said strings.Builder
			_, err := flags.load(slog.New(slog.NewTextHandler(&said, nil)))
			if err != nil || strings.Contains(said.String(), "has quotes") != warns || strings.Contains(said.String(), secret) {
				t.Errorf("%s: got %v and the log %q", value, err, &said)
			}
		}
	}
}

func TestPasswordFile(t *testing.T) {
	forms := texttest.Forms("\n#pä ss \n\n")
	for name, data := range forms {
		if got, err := (&agentCommand{PasswordFile: tempFile(t, string(data))}).password(); err != nil || got != "#pä ss" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	if got, err := (&agentCommand{PasswordFile: tempFile(t, "a\xe9\n")}).password(); err != nil || got != "a\xe9" {
		t.Errorf("a binary password: got %q, %v", got, err)
	}
	if _, err := parsePassword([]byte("a\n# May")); err == nil || !strings.Contains(err.Error(), "line 2 looks like a comment") {
		t.Errorf("got %v", err)
	}
}
