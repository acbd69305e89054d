package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session/preset"
)

// sessionsCommand has the tools for session policies.
type sessionsCommand struct {
	Detect detectCommand `cmd:"" help:"Sample the keys, name the web framework that wrote them, and print its POLICY PRESET command."`
	Revoke revokeCommand `cmd:"" help:"End a user's sessions, and say if unreadable ones may have been missed."`
}

// detectCommand proposes a preset.
type detectCommand struct {
	URL string `arg:"" optional:"" name:"url" help:"Sample this store, instead of the one in --from."`
	cli.Reach
	From    string        `help:"Sample this node, agent or Redis server, instead of one of --nodes. Write rediss:// for TLS. Without DB, all databases are sampled. Default: ${default}." default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	Prefix  string        `env:"-" help:"Look for sessions under this prefix. Give it if the application has changed its framework's default."`
	Samples int           `env:"-" help:"Read at most this many keys." default:"2000"`
	Timeout time.Duration `env:"-" help:"Give up when the store sends nothing for this long." default:"1m"`
}

func (detectCommand) Help() string {
	return `Log in to the application first, so that a session names a user. The command changes nothing,
and prints neither session ids nor values. At a cluster, it compares its advice with the policies in force.
For a framework that extends its session on every request, it also proposes the policy TOUCH.

    holdfast sessions detect --nodes db1,db2,db3

To sample a Redis server, give its URL, with its password, in the variable HOLDFAST_FROM.
The exit status is 1 if no sessions were found.`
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
	return d.report(os.Stdout, sampled)
}

func (d *detectCommand) report(w io.Writer, sampled transfer.Sampled) error {
	if sampled.Keys == 0 {
		return errors.New("no keys to sample: log in to the application first, and check --from and --prefix")
	}
	fmt.Fprintf(w, "Keys sampled: %d\n", sampled.Keys)
	if sampled.Denied > 0 {
		fmt.Fprintf(w, "Not permitted to read (TYPE, GETRANGE, HMGET): %d\n", sampled.Denied)
	}
	findings := detect(sampled.Samples, d.Prefix)
	if n := preset.CachedDB(sampled.Samples); n > 0 {
		fmt.Fprintf(w, "\nDjango's cached_db engine wrote %s. No policy can end those sessions, "+
			"because Django reads them from its database again.\n", plural.Of(n, "key"))
	}
	defer d.reportPolicies(w, sampled, findings)
	if len(findings) == 0 {
		return errors.New("no sessions of a known framework among the samples. If the application has a key prefix of its own, " +
			"or sessions are rare among the keys, give --prefix. Without a preset, POLICY SET takes the path to the user")
	}
	for _, f := range findings {
		fmt.Fprintf(w, "\n%s (prefix %s): %d with a user, %d without, %d unreadable\n",
			f.Preset.Name, cliWord(f.Prefix), f.Users, f.None, f.Unreadable)
		switch {
		case f.Users > 0:
			advise(w, f, sampled)
			adviseTouch(w, f, sampled)
		case f.Unfit > 0:
			f.Guess = "NAME.PROPERTY"
			fmt.Fprintf(w, "The session holds its user as an object. Name the property with the id:\n\n    %s\n", presetCommand(f))
		case f.None == 0:
			fmt.Fprintln(w, "The values may be encrypted, compressed or in another format. The application can name the user with SESSION SETUSER.")
		default:
			f.Guess = "NAME"
			fmt.Fprintf(w, "Log in and run this again. If somebody is logged in, replace NAME by the session's entry for the user:\n\n    %s\n",
				presetCommand(f))
		}
	}
	return nil
}

// detect judges the samples. If they all have a prefix that the operator named, it tries each preset under that one.
func detect(samples []preset.Sample, prefix string) []preset.Finding {
	if prefix == "" {
		return preset.Detect(samples)
	}
	var all []preset.Finding
	for _, p := range preset.All() {
		renamed := slices.Clone(samples)
		for i := range renamed {
			renamed[i].Key = p.Prefix + strings.TrimPrefix(renamed[i].Key, prefix)
		}
		for _, f := range preset.Detect(renamed) {
			// Unreadable values say nothing about the framework here. The operator's prefix may be the start of a longer one.
			if rest, ok := strings.CutPrefix(f.Prefix, p.Prefix); ok && f.Users+f.None > 0 {
				f.Prefix = prefix + rest
				all = append(all, f)
			}
		}
	}
	all = append(preset.Detect(samples), all...) // a default prefix wins a tie
	slices.SortStableFunc(all, func(a, b preset.Finding) int { return cmp.Or(b.Users-a.Users, b.None-a.None) })
	return all[:min(1, len(all))]
}

func presetCommand(f preset.Finding) string {
	command := "POLICY PRESET " + f.Preset.Name
	if f.Prefix != f.Preset.Prefix {
		command += " PREFIX " + cliWord(f.Prefix)
	}
	if f.Guess != "" {
		command += " PATH " + cliWord(f.Guess)
	}
	return command
}

var plainWord = regexp.MustCompile(`^[\w:.-]+$`)

// cliWord quotes any bytes as one argument for redis-cli's prompt, in printable ASCII.
func cliWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	quoted := []byte{'"'}
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + `"`
}
