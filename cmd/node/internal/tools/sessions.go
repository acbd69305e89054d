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

// sessionsCommand is "holdfast sessions", whose subcommands set up session policies and revoke sessions.
type sessionsCommand struct {
	Detect detectCommand `cmd:"" help:"Sample the keys, name the web framework that wrote them, and print or apply the policies that protect its sessions."`
	Revoke revokeCommand `cmd:"" help:"End a user's sessions, and say if some may have been missed."`
}

// detectCommand is "holdfast sessions detect". It samples keys to recognize the web framework that wrote them, and
// proposes or applies that framework's preset of session policies.
type detectCommand struct {
	URL string `arg:"" optional:"" name:"url" help:"Sample this store, instead of the one in --from."`
	cli.ClusterFlags
	From    string        `help:"Sample this node, agent or Redis server, instead of one of --nodes. Write rediss:// for TLS. Without DB, all databases are sampled. Default: ${default}." default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	Apply   bool          `env:"-" help:"Set the preset, the eviction at maxmemory of sessions that have no user and were never read, and the touch policy where it saves writes. Where the samples leave doubt, no preset is set."`
	Prefix  string        `env:"-" help:"Sample only the keys under this prefix, and treat it as the session prefix. Give it if sessions are rare among the keys."`
	Samples int           `env:"-" help:"Read at most this many keys." default:"2000"`
	Timeout time.Duration `env:"-" help:"Give up when the store sends nothing for this long." default:"1m"`
}

func (detectCommand) Help() string {
	return `Log in to the application first, so that a session names a user. The command recognizes sessions by their values,
and prints no session id. Where it is unsure about the user, it prints one user for each possible path.
Without --apply it changes nothing, and compares its advice with the policies in force.

    holdfast sessions detect --apply --nodes db1,db2,db3

To sample a Redis server, give its URL, with its password, in the variable HOLDFAST_FROM.
The exit status is 1 if no sessions were found, and with --apply also if some of them remain unprotected.`
}

func (d *detectCommand) Run() error {
	if d.Samples < 1 {
		return fmt.Errorf("samples %d: want at least 1", d.Samples)
	}
	from, err := oneServer(context.Background(), &d.ClusterFlags, d.URL, d.From, d.Timeout)
	if err != nil {
		return err
	}
	source := from.URLs[0]
	if d.Apply {
		source.DB = -1 // sample all databases, because a policy applies in all of them
	}
	options := transfer.SampleOptions{From: source.Whole(), TLS: from.TLS, Patience: d.Timeout, Prefix: d.Prefix, Keys: d.Samples}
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
	return d.apply(os.Stdout, conn, sampled, from.URLs[0].DB)
}

// detect prints a summary of the sample to w, and returns a finding for each framework and key prefix whose sessions it
// recognizes. It returns an error if there are none.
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
	switch {
	case len(findings) > 0:
		return findings, nil
	case d.Prefix == "":
		return nil, errors.New("no sessions of a known framework among the samples. If sessions are rare among the keys, " +
			"or their values are encrypted or do not show the framework, give --prefix")
	}
	fmt.Fprint(w, "\nIf the values have a format that Holdfast reads, POLICY SET takes the path to the user: see docs/reference/sessions.md#paths.\n"+
		"Otherwise Holdfast cannot read these sessions. ")
	adviseUnread(w, preset.Finding{Prefix: d.Prefix}, sampled)
	return nil, errors.New("no sessions of a known framework under that prefix")
}

func printFinding(w io.Writer, f preset.Finding) {
	fmt.Fprintf(w, "\n%s (prefix %s): %d with a user, %d without, %d unreadable\n",
		f.Preset.Name, preset.Quote(f.Prefix), f.Users, f.None, f.Unreadable)
	if f.Guests > 0 {
		fmt.Fprintf(w, "The user %s has %d of these sessions. Applications often store that id for guests.\n", f.Guest, f.Guests)
	}
	if f.Recognized == 0 && f.Users > 0 {
		fmt.Fprintln(w, "Nothing in these values shows that they are sessions, so the status cannot warn you if their prefix or their ids change.")
	}
	if f.Flag != "" {
		fmt.Fprintf(w, "These sessions have the flag %s. A logout is protected only if it also removes the user, or deletes the session.\n", f.Flag)
	}
}

// cliLine formats a Redis command, with quotes, for pasting at the redis-cli prompt.
func cliLine(words []string) string {
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, preset.Quote(word))
	}
	return strings.Join(quoted, " ")
}
