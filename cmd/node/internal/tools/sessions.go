package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// sessionsCommand has the tools for session policies.
type sessionsCommand struct {
	Detect detectCommand `cmd:"" help:"Sample the keys, name the web framework that wrote them, and print or apply the policies that protect its sessions."`
	Revoke revokeCommand `cmd:"" help:"End a user's sessions, and say if some may have been missed."`
}

// detectCommand proposes a preset, or sets it.
type detectCommand struct {
	URL string `arg:"" optional:"" name:"url" help:"Sample this store, instead of the one in --from."`
	cli.Reach
	From    string        `help:"Sample this node, agent or Redis server, instead of one of --nodes. Write rediss:// for TLS. Without DB, all databases are sampled. Default: ${default}." default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	Apply   bool          `env:"-" help:"Set the preset, and the touch policy where it saves writes. A prefix about which the samples leave doubt stays as it is."`
	Prefix  string        `env:"-" help:"Sample only the keys under this prefix, and take it for that of the sessions. Give it if sessions are rare among the keys."`
	Samples int           `env:"-" help:"Read at most this many keys." default:"2000"`
	Timeout time.Duration `env:"-" help:"Give up when the store sends nothing for this long." default:"1m"`
}

func (detectCommand) Help() string {
	return `Log in to the application first, so that a session names a user. The command recognizes sessions by their values,
and prints neither session ids nor values. Without --apply it changes nothing, and compares its advice with the policies in force.

    holdfast sessions detect --apply --nodes db1,db2,db3

To sample a Redis server, give its URL, with its password, in the variable HOLDFAST_FROM.
The exit status is 1 if no sessions were found, and with --apply also if some of them remain unprotected.`
}

func (d *detectCommand) Run() error {
	if d.Samples < 1 {
		return fmt.Errorf("samples %d: want at least 1", d.Samples)
	}
	from, err := oneServer(context.Background(), &d.Reach, d.URL, d.From, d.Timeout)
	if err != nil {
		return err
	}
	options := transfer.SampleOptions{From: from.URLs[0].Whole(), TLS: from.TLS, Patience: d.Timeout, Prefix: d.Prefix, Keys: d.Samples}
	sampled, err := transfer.Sample(options)
	if err != nil {
		return explainLogin(err)
	}
	if !d.Apply {
		return d.report(os.Stdout, sampled)
	}
	from.Timeout = d.Timeout
	conn, err := from.Connect(context.Background())
	if err != nil {
		return err
	}
	defer conn.Close()
	return d.apply(os.Stdout, conn, sampled)
}

// detect returns the findings, or an error if there are none.
func (d *detectCommand) detect(w io.Writer, sampled transfer.Sampled) ([]preset.Finding, error) {
	if sampled.Keys == 0 {
		return nil, errors.New("no keys to sample: log in to the application first, and check --from and --prefix")
	}
	fmt.Fprintf(w, "Keys sampled: %d\n", sampled.Keys)
	if sampled.Denied > 0 {
		fmt.Fprintf(w, "Not permitted to read (TYPE, GETRANGE, HMGET): %d\n", sampled.Denied)
	}
	if n := preset.CachedDB(sampled.Samples); n > 0 {
		fmt.Fprintf(w, "\nDjango's cached_db engine wrote %s. No policy can end those sessions, "+
			"because Django reads them from its database again.\n", plural.Of(n, "key"))
	}
	findings := preset.DetectWith(sampled.Samples, preset.Hints{Prefix: d.Prefix, Rules: session.Compile(sampled.Policies)})
	if len(findings) == 0 {
		return nil, errors.New("no sessions of a known framework among the samples. If sessions are rare among the keys, " +
			"or their values do not show the framework, give --prefix. Without a preset, POLICY SET takes the path to the user")
	}
	return findings, nil
}

func printFinding(w io.Writer, f preset.Finding) {
	fmt.Fprintf(w, "\n%s (prefix %s): %d with a user, %d without, %d unreadable\n",
		f.Preset.Name, preset.Quote(f.Prefix), f.Users, f.None, f.Unreadable)
	if f.Guests > 0 {
		fmt.Fprintf(w, "The user %s has %d of these sessions. Applications often store that id for guests.\n", f.Guest, f.Guests)
	}
}

// presetCommands returns the commands that set the session policies of a finding.
func presetCommands(f preset.Finding) [][]string {
	words := []string{"POLICY", "PRESET", f.Preset.Name}
	if f.Prefix != f.Preset.Prefix {
		words = append(words, "PREFIX", f.Prefix)
	}
	if f.Guess != "" {
		words = append(words, "PATH", f.Guess)
	}
	if f.Guest != "" {
		words = append(words, "GUEST", f.Guest)
	}
	if f.Shape == "" {
		return [][]string{words}
	}
	return [][]string{words, {"POLICY", "SET", f.Prefix, "SHAPE", f.Shape}}
}

// cliLine returns a command as redis-cli's prompt takes it.
func cliLine(words []string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, preset.Quote(word))
	}
	return strings.Join(quoted, " ")
}
