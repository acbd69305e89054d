package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/internal/policylist"
	"holdfast/cmd/node/internal/retry"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/internal/detect"
)

// sessionsCommand is "holdfast sessions", whose subcommands set up session policies, and list and revoke sessions.
type sessionsCommand struct {
	Detect detectCommand `cmd:"" help:"Sample the keys, name the web framework that wrote them, and print or apply the policies that protect its sessions."`
	List   listCommand   `cmd:"" help:"List a user's live sessions, and say when and why the earlier ones have ended."`
	Revoke revokeCommand `cmd:"" help:"End a user's sessions, and say if some may have been missed."`
}

// detectCommand is "holdfast sessions detect". It samples keys, and prints or carries out the plan of package detect.
type detectCommand struct {
	URL string `arg:"" optional:"" name:"url" help:"Sample this store, instead of the one in --from."`
	cli.ClusterFlags
	From    string        `help:"Sample this node, agent or Redis server, instead of one of --nodes. Write rediss:// for TLS. Without DB, all databases are sampled. Default: ${default}." default:"redis://127.0.0.1:6379" placeholder:"redis://[USER:PASSWORD@]HOST:PORT[/DB]"`
	Apply   bool          `env:"-" help:"Set the policies that make logouts final and sessions findable, unless an issue blocks them. Options that you have set stay."`
	UserID  []string      `name:"user-id" env:"-" sep:"none" help:"Search all keys for this id of a user who is logged in, and take the path that holds it. Repeat it for several logins. --user ID does the same if ID cannot log in as an ACL user."`
	Prefix  *string       `env:"-" help:"Sample only the keys under this prefix, and treat it as the session prefix. Give it if sessions are rare among the keys."`
	Samples int           `env:"-" help:"Sample at most this many keys." default:"2000"`
	Timeout time.Duration `env:"-" help:"Give up when the store sends nothing for this long." default:"1m"`
}

func (detectCommand) Help() string {
	return `Log in to the application first, so that a session names a user. The command recognizes sessions by their values,
and prints no session id. If it cannot tell where they name the user, it asks for the id of your login.
Without --apply it changes nothing, and compares its advice with the policies in force.

    holdfast sessions detect --apply --nodes db1,db2,db3
    holdfast sessions detect --apply --nodes db1,db2,db3 --user-id 4711

To sample a Redis server, give its URL, with its password, in the variable HOLDFAST_FROM, and name no cluster.
The exit status is 1 if no sessions were found, and with --apply also if some of them remain unprotected.`
}

func (d *detectCommand) Run() error {
	if d.Samples < 1 {
		return fmt.Errorf("samples %d: want at least 1", d.Samples)
	}
	err := d.run()
	if !cli.IsLoginRefusal(err) || !d.YieldUser(&d.UserID) {
		return explainLogin(err)
	}
	if again := d.run(); !cli.IsLoginRefusal(again) {
		return again
	}
	return err
}

func (d *detectCommand) run() error {
	from, err := oneServer(context.Background(), &d.ClusterFlags, d.URL, d.From, d.Timeout)
	if err != nil {
		return err
	}
	source := from.URLs[0]
	if source.User != d.User && d.Password+d.PasswordFile == "" {
		d.YieldUser(&d.UserID)
	}
	var db *int
	if d.Apply && source.DB >= 0 { // sample all databases, because a policy applies in all of them
		db, source.DB = new(source.DB), -1
	}
	options := transfer.SampleOptions{From: source.Whole(), TLS: from.TLS, Patience: d.Timeout, Keys: d.Samples, Prefix: *cmp.Or(d.Prefix, new(""))}
	sampled, err := transfer.SampleAndSearch(options, d.UserID)
	switch {
	case err != nil:
		return err
	case d.Apply && (sampled.Policies == nil || sampled.Version == 0 || sampled.Denied > 0):
		return errors.New("nothing was changed: --apply needs a Holdfast cluster, and an ACL user who may run INFO and POLICY and read all keys, such as the operator")
	case sampled.Keys == 0:
		return errors.New("no keys to sample: log in to the application first, and check --from and --prefix")
	}
	from.Timeout = d.Timeout
	r := planRunner{Writer: os.Stdout, applies: d.Apply, server: from, version: sampled.Version}
	return r.run(sampled, sampled.Plan(detect.Answers{Prefix: d.Prefix, Users: d.UserID}, db))
}

// planRunner prints the plans of holdfast sessions detect, and for --apply runs their commands at a server.
type planRunner struct {
	io.Writer
	applies bool
	server  keycopy.Server
	version fsm.Version
}

func (r planRunner) run(sampled transfer.Sampled, plan detect.Plan) error {
	fmt.Fprintf(r, "Server: %v\n", r.server.URLs[0])
	fmt.Fprintf(r, "Keys sampled: %d of %d\n", sampled.Keys, sampled.Total)
	if sampled.Partial {
		fmt.Fprintln(r, "The sample is only a part of the keys. If an application is missing below, give its --prefix.")
	}
	if sampled.Denied > 0 {
		fmt.Fprintf(r, "Not permitted to read (TYPE, GETRANGE, HMGET): %d\n", sampled.Denied)
	}
	var failures []error
	for _, a := range plan.Applications {
		if err := r.follow(a); err != nil {
			failures = append(failures, fmt.Errorf("prefix %q: %w", a.Prefix, err))
		}
	}
	for _, issue := range plan.Issues {
		if issue.Fails() {
			failures = append(failures, fmt.Errorf("%s. %s", issue.Problem(), issue.Remedy(detect.Inline)))
		} else {
			fmt.Fprintf(r, "\n%s\n", issue.Text(paste))
		}
	}
	return errors.Join(failures...)
}

func paste(c detect.Command) string { return "paste into redis-cli:\n\n    " + c.String() + "\n" }

// follow handles one application. With --apply, it succeeds only if no issue leaves sessions unprotected, and the cluster then
// finds users.
func (r planRunner) follow(a detect.Application) error {
	fmt.Fprintf(r, "\n%s (prefix %s): %d with a user, %d without, %d unreadable\n", a.Name, detect.Quote(a.Prefix), a.Users, a.None, a.Unreadable)
	if a.Fits() && r.applies {
		fmt.Fprintln(r, "The session policy in force stays.")
	} else if a.Fits() {
		fmt.Fprintln(r, "The policy in force fits.")
	}
	for _, issue := range a.Issues {
		fmt.Fprintln(r, issue.Text(paste))
	}
	err := r.runCommand(a)
	if err == nil && r.applies && !a.Blocks() && !a.Has(detect.Exempt) {
		err = r.verify(a)
	}
	if err == nil && r.applies && slices.ContainsFunc(a.Issues, detect.Issue.Fails) {
		return errors.New("the issues above need your decision")
	}
	return err
}

func (r planRunner) runCommand(a detect.Application) error {
	switch {
	case a.Command == nil:
	case a.Blocks():
		fmt.Fprintln(r, "These issues block the session policies. If you have checked them,", paste(a.Command))
	case !r.applies:
		fmt.Fprintln(r, "To protect them,", paste(a.Command))
	default:
		return r.apply(a)
	}
	return nil
}

// apply runs a plan's command, and then tells the cluster that those options were not set by hand.
func (r planRunner) apply(a detect.Application) error {
	if _, err := r.do(a.Command...); err != nil {
		return fmt.Errorf("%s: %w", a.Command, err)
	}
	fmt.Fprintln(r, "Set:", a.Command)
	if r.version < fsm.VersionDescent {
		return nil
	}
	_, err := r.do("POLICY", "SET", a.Rule, fsm.PlannedOption, strings.Join(a.Kinds, ","))
	return err
}

func (r planRunner) do(words ...string) (any, error) {
	conn, err := r.server.Connect(context.Background())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Do(words[0], redis.Args{}.AddFlat(words[1:])...)
}

// verify waits until the cluster has indexed every key, and prints what it has found. It returns an error if a revoke could
// miss sessions.
func (r planRunner) verify(a detect.Application) error {
	var s policylist.Stats
	err := retry.Poll(context.Background(), cmp.Or(r.server.Timeout, time.Hour), func() error {
		all, err := policylist.ParseStats(r.do("SESSION", "STATS"))
		if err != nil {
			return retry.Final(err)
		}
		s = all[a.Rule]
		if s.Indexing {
			return errors.New("the cluster is still indexing its sessions: run this again, or raise --timeout")
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(r, "The cluster knows %s of %s here, and %d without a user.\n", plural.Of(s.Sessions, "session"), plural.Of(s.Users, "user"), s.Anonymous)
	switch {
	case s.Unreadable > 0:
		return fmt.Errorf("the policy is in force, but cannot read %s, which a revoke can miss", plural.Of(s.Unreadable, "key"))
	case s.Sessions == 0:
		return errors.New("the policy is in force, but finds no user: log in, and run this again")
	}
	return nil
}
