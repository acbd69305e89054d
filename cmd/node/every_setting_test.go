package main

import (
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
	"holdfast/test/kit/need"
)

// twoValues returns valid values of a flag that differ from each other.
func twoValues(flag *kong.Flag) [2]string {
	switch choices := flag.EnumSlice(); {
	case flag.Enum != "":
		return [2]string(choices[len(choices)-2:])
	case flag.IsBool():
		return [2]string{"yes", "no"}
	case cli.IsPath(flag):
		return [2]string{"a", "b"}
	case strings.HasPrefix(flag.PlaceHolder, "HOST"):
		return [2]string{"a:7", "b:8"}
	case flag.PlaceHolder == "URL":
		return [2]string{"http://a:7", "http://b:8"}
	}
	return [2]string{"7", "8"} // a count, a size, seconds, a name or a password
}

// settingSource gives a value to a flag. It returns the arguments that it needs.
type settingSource struct {
	name string
	give func(value string) (args []string)
}

// sourcesOf lists the sources of a command's flag, the strongest first.
func sourcesOf(t *testing.T, app *kong.Application, command *kong.Node, flag *kong.Flag) []settingSource {
	sources := []settingSource{{"flag", func(value string) []string { return []string{"--" + flag.Name + "=" + value} }}}
	if len(flag.Envs) > 0 && command.Name != "drill" { // it drops all variables unless its command line names a cluster
		sources = append(sources, settingSource{"variable", func(value string) []string {
			t.Setenv(flag.Envs[0], value)
			return nil
		}})
	}
	inNodesFile := hasFlag(command, "config") && hasFlag(commandNamed(app, "serve"), flag.Name)
	isConnectionFlag := hasFlag(commandNamed(app, "agent"), flag.Name) && hasFlag(commandNamed(app, "health"), flag.Name)
	if inNodesFile || isConnectionFlag || command.Name == "agent" {
		sources = append(sources, settingSource{"file", func(value string) []string {
			must(t, os.WriteFile("settings", []byte(flag.Name+" "+value), 0o600))
			return []string{"--config=settings"}
		}})
	}
	return sources
}

// A value takes effect from each source alone, and over another value in each weaker source. Where tools share a flag, make test
// tries it in the first one.
func TestEverySettingThroughEachPairOfSourcesNoRace(t *testing.T) {
	t.Chdir(t.TempDir())
	c := new(commands)
	parser := newParser(c)
	tried := map[string]bool{}
	for _, command := range parser.Model.Leaves(false) {
		for _, flag := range slices.Concat(command.AllFlags(false)...) {
			sources := sourcesOf(t, parser.Model, command, flag)
			isSetting := len(sources) > 1 && flag.Name != "config" && !slices.Contains(parser.Model.Flags, flag)
			key := fmt.Sprint(flag.Name, len(sources), command.Name == "serve", command.Name == "agent")
			if !isSetting || tried[key] && !need.IsLong {
				continue
			}
			tried[key] = true
			read := func(args ...[]string) any {
				line := slices.Concat(shortestLine(command), slices.Concat(args...))
				if err := parseWith(parser, c, line); err != nil {
					t.Fatalf("%q: %v", line, err)
				}
				for _, variable := range flag.Envs {
					os.Unsetenv(variable)
				}
				return flag.Target.Interface()
			}
			values := twoValues(flag)
			want, other := read(sources[0].give(values[0])), read(sources[0].give(values[1]))
			if reflect.DeepEqual(want, other) {
				t.Errorf("%s --%s: %q and %q have the same effect", command.Path(), flag.Name, values[0], values[1])
			}
			for i, stronger := range sources {
				for _, weaker := range sources[i+1:] {
					alone, both := read(weaker.give(values[1])), read(weaker.give(values[1]), stronger.give(values[0]))
					if !reflect.DeepEqual(alone, other) || !reflect.DeepEqual(both, want) {
						t.Errorf("%s --%s: got %v from the %s and %v with the %s, want %v and %v",
							command.Path(), flag.Name, alone, weaker.name, both, stronger.name, other, want)
					}
				}
			}
		}
	}
}

// Each flag changes the configuration that a node or an agent starts with, unless it is refused or a warning says so.
func TestNoSettingIsDroppedSilently(t *testing.T) {
	t.Chdir(t.TempDir())
	c := new(commands)
	parser := newParser(c)
	configure := func(args ...string) (configuration, messages string) {
		must(t, parseWith(parser, c, args))
		var out strings.Builder
		log := slog.New(slog.NewTextHandler(&out, nil))
		if args[0] == "agent" {
			setup, err := c.Agent.setUp(log)
			password, _ := c.Agent.password()
			return fmt.Sprint(plainFields(setup.upstream), plainFields(setup.resp), password), fmt.Sprint(&out, err)
		}
		setup, err := c.Serve.setUp(log)
		if err != nil {
			return "", err.Error()
		}
		return fmt.Sprint(plainFields(setup.cluster), plainFields(setup.resp), setup.schedule != nil), out.String()
	}
	// These take effect elsewhere, or replace a function.
	unseen := []string{"config", "log-level", "log-format", "unix-socket", "unix-socket-group", "unix-socket-mode", "http", "sentinel-listen",
		"unsafe-clock", "local-users"}
	for _, line := range [][]string{{"serve"}, {"agent", "--nodes=c"}} {
		usual, _ := configure(line...)
		for _, flag := range commandNamed(parser.Model, line[0]).Flags {
			values := twoValues(flag)
			counts := func(value string) bool {
				got, messages := configure(append(line, "--"+flag.Name+"="+value)...)
				return got != usual || strings.Contains(messages, "ignored")
			}
			if !slices.Contains(unseen, flag.Name) && !slices.ContainsFunc(values[:], counts) {
				t.Errorf("%s --%s has no effect, and no message says so", line[0], flag.Name)
			}
		}
	}
}

// plainFields describes a configuration. Of a field whose address would differ between runs, it tells only whether it is set.
func plainFields(config any) (fields []any) {
	for _, value := range reflect.ValueOf(config).Fields() {
		switch value.Kind() {
		case reflect.Func, reflect.Pointer, reflect.Interface:
			fields = append(fields, value.IsNil())
		default:
			fields = append(fields, fmt.Sprint(value))
		}
	}
	return fields
}

// The tools connect to an address that refuses, after they have warned.
func TestIgnoredSettingsAreNamedNoRace(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	replace := strings.NewReplacer("ADDRESS", s.defaultAddress,
		"NODE_FILE", tempFile(t, "id a\nlisten "+s.defaultAddress+"\nhttp "+s.defaultAddress),
		"CLIENT_FILE", tempFile(t, "nodes "+s.defaultAddress),
		"AGENT_FILE", tempFile(t, "nodes "+s.defaultAddress+"\nhttp "+s.defaultAddress+"\nsource-tls-ca ca"),
		"TLS_FILE", tempFile(t, "nodes "+s.defaultAddress+"\ntls yes")).Replace
	for _, test := range []struct{ variables, line, ignored string }{
		{"HOLDFAST_TIMEOUT=1m", "status", "HOLDFAST_TIMEOUT"},
		{"HOLDFAST_HTTP=ADDRESS", "agent", "HOLDFAST_HTTP"},
		{"HOLDFAST_HTTP=:8080 HOLDFAST_IMAGE_LISTEN=:6379", "agent", ""},
		{"HOLDFAST_IMAGE_LISTEN=127.0.0.1:65535", "--config NODE_FILE", "line 2: listen"}, // that port leaves none for the bus
		{"HOLDFAST_NODES=ADDRESS", "status --config NODE_FILE", "HOLDFAST_NODES"},
		{"HOLDFAST_NODES=ADDRESS", "backup dump --config NODE_FILE", "HOLDFAST_NODES"},
		{"HOLDFAST_NODES=ADDRESS", "health --config NODE_FILE", "HOLDFAST_NODES"},
		{"HOLDFAST_NODES=ADDRESS", "may-stop", "HOLDFAST_NODES"},
		{"HOLDFAST_NODES=ADDRESS", "drill --for 1s", "HOLDFAST_NODES"},
		{"HOLDFAST_NODES=ADDRESS HOLDFAST_HTTP=ADDRESS", "status", "HOLDFAST_NODES"},
		{"HOLDFAST_NODES=ADDRESS", "status --http ADDRESS", ""},
		{"HOLDFAST_FROM=ADDRESS", "backup dump --config CLIENT_FILE", "HOLDFAST_FROM"},
		{"HOLDFAST_TLS=yes", "status --http ADDRESS", "HOLDFAST_TLS"},
		{"HOLDFAST_TLS=yes", "backup dump --from ADDRESS", "HOLDFAST_TLS"},
		{"HOLDFAST_TLS=yes", "backup dump --from ADDRESS --config TLS_FILE", ""},
		{"HOLDFAST_TLS_CA=ca", "status --nodes ADDRESS", "HOLDFAST_TLS_CA"},
		{"HOLDFAST_TLS_CA=ca", "status --config NODE_FILE", ""},
		{"", "migrate status --config AGENT_FILE", "line 3: source-tls-ca"},
		{"", "status --config AGENT_FILE", ""},
		{"", "health ADDRESS --tls-ca ca", "--tls-ca"},
		{"", "sessions detect ADDRESS --from ADDRESS", "--from"},
		{"", "import redis ADDRESS --to ADDRESS --source-tls-ca ca", "source-tls-ca"},
	} {
		o := s.with(strings.Fields(replace(test.variables))...).want(t, replace(test.line), 1, "")
		warning := regexp.MustCompile(`holdfast: ignoring .*`).FindAllString(o.stderr, -1)
		if len(warning) != min(len(test.ignored), 1) || !strings.Contains(fmt.Sprint(warning), test.ignored) {
			t.Errorf("%s holdfast %s: got the warnings %q, want one of %q", test.variables, test.line, warning, test.ignored)
		}
	}
}
