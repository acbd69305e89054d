package main

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/resp/text/texttest"
)

var discard = slog.New(slog.DiscardHandler)

func TestSettingsFileInEveryForm(t *testing.T) {
	t.Setenv("HOME", "/home/a")
	want, err := parse(t, "--requirepass=pä ss", "--max-clients=500", "--dir=/home/a/data", "--join=a, b,c", "--maxmemory=1610612736")
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range texttest.Forms("MAX-CLIENTS\t500 \n\n  requirepass 'pä ss'\n# dir x\ndir ~/data\njoin a, b\njoin c\nmaxmemory 1.5 GB") {
		got, err := parse(t, "--config", tempFile(t, string(data)))
		if got.Config, got.given = "", want.given; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

// Every setting of a node reads one value alike from each source, with or without a line end.
func TestEverySourceMeansTheSame(t *testing.T) {
	t.Setenv("HOME", "/home/a")
	c := new(commands)
	parser := newParser(c)
	parse := func(args ...string) (settings, error) {
		err := parseWith(parser, c, args)
		c.Serve.given, c.Serve.localUsersPlace = nil, cli.Place{} // only the values are compared
		return c.Serve.settings, err
	}
	unset, _ := parse()
	for _, flag := range parser.Model.DefaultCmd.Flags {
		value := "7" // a count, a size, seconds, a name or a password
		switch {
		case flag.Name == "config":
			continue
		case flag.Enum != "":
			value = strings.ToUpper(flag.EnumSlice()[len(flag.EnumSlice())-1])
		case flag.IsBool():
			value = "On"
		case cli.IsPath(flag):
			value = "~/a"
		case strings.HasPrefix(flag.PlaceHolder, "HOST"):
			value = "tcp://a:7"
		case flag.PlaceHolder == "URL":
			value = "http://a:7"
		}
		t.Run(flag.Name, func(t *testing.T) {
			want, err := parse("--" + flag.Name + "=" + value)
			if err != nil || reflect.DeepEqual(want, unset) {
				t.Fatalf("%s has no effect: %v", value, err)
			}
			same := func(source string, args ...string) {
				got, err := parse(args...)
				if got.Config = ""; err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %+v, %v, want %+v", source, got, err, want)
				}
			}
			same("flag with a line end", "--"+flag.Name+"="+value+"\n")
			t.Setenv(flag.Envs[0], value+"\r\n")
			same("variable")
			t.Setenv(flag.Envs[0], "")
			same("file below an empty variable", "--config", tempFile(t, flag.Name+" "+value))
		})
	}
}

func TestTypedValues(t *testing.T) {
	s, err := parse(t, "--maxmemory", "2G", "--idle-timeout", "14d", "--keep-alive", "60", "--log-level", "Notice", "--protected-mode", "false",
		"--requirepass", "", "--config", tempFile(t, "requirepass kept"))
	if err != nil || s.Maxmemory != 2e9 || s.IdleTimeout != 14*24*time.Hour || s.KeepAlive != time.Minute || s.LogLevel != "info" ||
		s.ProtectedMode != "no" || s.Requirepass != "kept" {
		t.Errorf("got %+v, %v", s, err)
	}
	t.Setenv("HOLDFAST_NODES", "a, redis://b:1\n")
	t.Setenv("HOLDFAST_TO", "c:1")
	c, _ := parseAll(t, "agent")
	if agent, _, err := c.Agent.configs(discard); err != nil || !slices.Equal(agent.Nodes, []string{"a:6379", "b:1"}) {
		t.Errorf("got %q, %v", agent.Nodes, err)
	}
	if c, err = parseAll(t, "import", "file-store", t.TempDir(), "--ttl", "86400"); err != nil ||
		c.Import.FileStore.TTL != 24*time.Hour || !slices.Equal(c.Import.FileStore.To, []string{"c:1"}) {
		t.Errorf("got %+v, %v", c.Import.FileStore, err)
	}
}

func TestRedisConfIsAnsweredAtOnce(t *testing.T) {
	_, err := parse(t, "--config", tempFile(t, "port 7000\nsave 900 1\nsave 300 10\nrequirepass a b\nlua-time-limit 1\nhash-max-ziplist-value 1\nuser a on >b\nnosuch 1"))
	for _, want := range []string{"this is a redis.conf", "line 1: port: use listen", "line 2: save: remove it", "line 3: save: remove it",
		"line 4: requirepass: want one value", "line 5: lua-time-limit: ", "line 6: hash-max-ziplist-value: use CONFIG SET hash-max-listpack-value",
		"line 7: user: move the line", "line 8: unknown setting"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestListenInTheImage(t *testing.T) {
	t.Setenv(cli.ImageListen, ":6379")
	if s, err := parse(t); err != nil || s.Listen != ":6379" {
		t.Errorf("a node: got %q, %v", s.Listen, err)
	}
	want := func(address string, args ...string) {
		t.Helper()
		c, _ := parseAll(t, append([]string{"agent", "--nodes=a"}, args...)...)
		if _, _, err := c.Agent.configs(discard); err != nil || c.Agent.Listen != address {
			t.Errorf("%v: got %q, %v, want %q", args, c.Agent.Listen, err, address)
		}
	}
	want("127.0.0.1:6379")
	want(":6379", "--protected-mode=no")
	want(":7", "--listen=:7")
	want("127.0.0.1:7", "--config", tempFile(t, "listen 127.0.0.1:7"))
	t.Setenv("HOLDFAST_LISTEN", ":6379")
	want(":6379")
}

func TestPasswordInTheWrongVariable(t *testing.T) {
	t.Setenv("HOLDFAST_PASSWORD", "hunter2")
	for password, want := range map[string]string{"": "use=HOLDFAST_REQUIREPASS", `"hunter2"`: "quotes or white space", "hunter2": ""} {
		var log bytes.Buffer
		warnOfPassword(slog.New(slog.NewTextHandler(&log, nil)), password, "HOLDFAST_REQUIREPASS", "HOLDFAST_PASSWORD")
		if !strings.Contains(log.String(), want) || (log.Len() == 0) != (want == "") {
			t.Errorf("%q: logged %q, want %q", password, &log, want)
		}
	}
}

func FuzzSettingsFile(f *testing.F) {
	f.Add("dir ~/a\njoin a, b\njoin [::1]\nmaxmemory 1Gi\nport 1\nlog-level x", " # a")
	c := new(commands)
	parser := newParser(c)
	f.Fuzz(func(t *testing.T, before, after string) {
		err := parseWith(parser, c, []string{"--config", tempFile(t, before+"\nrequirepass hunter2"+after)})
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Fatal(err)
		}
	})
}

func TestFormerDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/a")
	file := tempFile(t, "dir ~/data")
	if err := os.MkdirAll("~/data", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"/home/a/data", "~/data"} { // without a node there, and then with one
		node, err := parse(t, "--config", file)
		c, recoverErr := parseAll(t, "recover", "--config", file)
		if err != nil || recoverErr != nil || node.Dir != want || c.Recover.Dir != want {
			t.Errorf("got %q, %v, and for recover %q, %v, want %q", node.Dir, err, c.Recover.Dir, recoverErr, want)
		}
		if err := os.WriteFile(filepath.Join("~/data", "node.json"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
