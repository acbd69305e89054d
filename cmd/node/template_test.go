package main

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"holdfast/cmd/node/internal/cli"
)

// Removing the # before a default changes nothing, and no setting is missing.
func TestNodeTemplate(t *testing.T) {
	app := newParser(new(commands)).Model
	text := cli.SettingsTemplate(app, "node")
	want, err := parse(t, "--config", tempFile(t, text))
	if err != nil || want.Dir != "/var/lib/holdfast" || want.HTTP != "127.0.0.1:8080" {
		t.Fatalf("dir %q, http %q: %v", want.Dir, want.HTTP, err)
	}
	for _, flag := range app.DefaultCmd.Flags {
		if listed := regexp.MustCompile(`(?m)^#?` + flag.Name + ` \S`).MatchString(text); listed == (flag.Hidden || flag.Name == "config") {
			t.Errorf("%s: listed is %v", flag.Name, listed)
		}
		if flag.Default != "" || flag.IsBool() {
			text = strings.Replace(text, "\n#"+flag.Name+" ", "\n"+flag.Name+" ", 1)
		}
	}
	got, err := parse(t, "--config", tempFile(t, text))
	got.Config, got.given = want.Config, want.given
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("with the defaults written out: %v\n got %+v\nwant %+v", err, got, want)
	}
}

func TestAgentTemplate(t *testing.T) {
	text := cli.SettingsTemplate(newParser(new(commands)).Model, "agent")
	for _, want := range []string{"\n#HOLDFAST_NODES=", "\n#HOLDFAST_LISTEN=127.0.0.1:6379\n", "\n#HOLDFAST_AGENT_HTTP=", "\n#HOLDFAST_TLS=no\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

func TestTemplateBeginsWithWhatMustChange(t *testing.T) {
	text := cli.SettingsTemplate(newParser(new(commands)).Model, "node")
	first := strings.Join(regexp.MustCompile(`(?m)^#?[a-z-]+ `).FindAllString(text, 6), "")
	if want := "#id #listen http #join #secret #requirepass "; first != want {
		t.Errorf("got %q, want %q", first, want)
	}
}
