package setup

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/cli"
)

// Command is "holdfast init", which writes the settings, certificates and secrets for each host of a cluster.
type Command struct {
	Hosts  []string `env:"-" help:"Run nodes on these hosts, named as the other nodes and the agents reach them. The port defaults to the host's last one, or to 6379. Default: the hosts of the last run." sep:"none" placeholder:"HOST[:PORT]"`
	Out    string   `env:"-" required:"" help:"Write the folders into this directory, which must be new, empty or that of an earlier run." placeholder:"DIR"`
	Renew  bool     `env:"-" help:"Issue new certificates for the nodes, even if the current ones have more than 30 days left."`
	CACert string   `env:"-" name:"ca-cert" help:"Issue the certificates under this CA of your own. If it is an intermediate, append its chain up to the root. Default: a new CA." placeholder:"FILE"`
	CAKey  string   `env:"-" name:"ca-key" help:"Read the CA's private key from this file, which is copied nowhere." placeholder:"FILE"`

	Application []string `env:"-" help:"Add an application, with a folder for its agents and an ACL user for the keys that begin with NAME and a colon." placeholder:"NAME"`
	SocketGroup string   `env:"-" help:"Let only this group use the agents of the applications in --application, or else of the built-in one: they listen on a Unix socket instead of TCP. An empty value undoes that." placeholder:"NAME|GID"`
	LockOut     []string `env:"-" help:"Replace every secret that a stolen or retired host had, given the name of its folder: a node, an application, operator, monitoring or private. Each such run makes new secrets." sep:"none" placeholder:"FOLDER"`
	Rebuild     bool     `env:"-" help:"Rebuild lost files in private/ from the other folders. No folder has the CA's key, so this adds a new CA, unless you give --ca-key."`

	RestoreFrom string `env:"-" group:"Backups" help:"Have nodes without data restore the cluster from these backups, and let --hosts replace all hosts. An empty value removes the setting." placeholder:"PATH|s3://BUCKET/PREFIX"`
	BackupTo    string `group:"Backups" help:"Have the cluster write encrypted backups and its log to this destination. A directory must be shared by all nodes, and an empty value ends the backups. Default: that of the last run, or none." placeholder:"DIR|s3://BUCKET/PREFIX"`
	cli.BackupAccess

	named   []string // names of the flags that are set, even to an empty value
	ignored []string // names of the environment variables that this run ignores: see ChooseSources
}

// Help returns the detailed text that --help prints above the flags.
func (*Command) Help() string {
	return `The command writes a folder for each node, and one each for application hosts, the operator and Prometheus. It contacts no host.

    holdfast init --hosts db1,db2,db3 --out shop

Keep the directory, and run the command again to add a host, to schedule backups or to renew the certificates. Such a run changes only what its flags name, and ignores variables. It replaces no file that you have edited, and no secret unless you give --lock-out.`
}

// ChooseSources discards the flag values that come from environment variables, because the shell may hold another
// cluster's variables. Only the first run for an output directory keeps them. It also records which flags are set.
func (c *Command) ChooseSources(readings *cli.Readings) {
	if c.Rebuild || exists(filepath.Join(readings.Values()["out"], vaultFolder, planFile)) {
		c.ignored = readings.IgnoreVariables()
	}
	c.named = slices.Collect(maps.Keys(readings.Values()))
}

// Run writes a folder of files for each host below --out, and prints the operator's next steps.
func (c *Command) Run() error { return c.run(os.Stdout, time.Now()) }

// run implements Run, with the report going to out. It builds all files in memory before writing them, so that a
// validation error changes no file.
func (c *Command) run(out io.Writer, now time.Time) error {
	if c.Rebuild && (c.Renew || c.CACert+c.BackupKeyFile+c.SocketGroup != "" || len(c.Hosts)+len(c.LockOut)+len(c.Application)+len(c.backupSettings()) > 0) {
		return errors.New("--rebuild takes only --out and --ca-key; make other changes in another run")
	}
	v, err := openVault(c.Out, c.Rebuild)
	if err != nil {
		return err
	}
	defer v.close()
	if len(v.plan.LockingOut) > 0 && len(c.LockOut) == 0 && !c.Rebuild {
		return fmt.Errorf("a run with --lock-out %s was interrupted; repeat it", strings.Join(v.plan.LockingOut, ","))
	}
	d := &deployment{plan: v.plan, Out: c.Out, vault: v}
	if len(c.ignored) > 0 {
		d.warn("ignored %s, because a later run changes only what its command line names", strings.Join(c.ignored, ", "))
	}
	if c.Rebuild {
		if err := d.rebuild(c.CAKey != ""); err != nil {
			return fmt.Errorf("--rebuild: %w", err)
		}
	}
	if err := c.apply(d, now); err != nil {
		return err
	}
	files, err := d.files()
	if err != nil {
		return err
	}
	if c.Rebuild {
		d.assumeUnchanged(files)
	}
	if err := d.addManifests(files, now); err != nil {
		return err
	}
	if err := d.write(files); err != nil {
		return err
	}
	// A run that gives --restore-from but changes no folder is a restore too: the folders still have the same
	// restore-from setting from an earlier restore.
	d.IsRestore = d.IsRestore || c.RestoreFrom != "" && len(d.Changed) == 0
	d.deferHostLists()
	d.review(now)
	return templates.ExecuteTemplate(out, "report", d)
}

// apply updates the cluster's plan (its hosts and backup settings), the secrets and the certificates from the flags, in
// memory only.
func (c *Command) apply(d *deployment, now time.Time) error {
	previousHosts := d.Hosts
	isRelocated, err := d.setHosts(c.Hosts, c.RestoreFrom != "")
	if err != nil {
		return err
	}
	if len(c.LockOut) == 0 && !slices.Equal(previousHosts, d.Hosts) {
		d.Replacement = nil
	}
	d.IsRelocated = isRelocated
	if d.Listed == nil && !slices.Equal(previousHosts, d.Hosts) {
		d.Listed = previousHosts
	}
	d.IsRestore = isRelocated || c.RestoreFrom != "" && c.RestoreFrom != d.Backups["restore-from"]
	if c.RestoreFrom != "" && c.BackupKeyFile == "" && d.Backups["backup-key-file"] == "" {
		d.warn("the nodes get a new backup key; to restore encrypted backups, add the key that encrypted them to %s", d.vault.path(backupKeyFile))
	}
	before := maps.Clone(d.Backups)
	if err := d.setBackups(c, d.vault); err != nil {
		return err
	}
	if isRelocated {
		// A restore moves the cluster to new hosts, which have no earlier settings file to compare with, so report the
		// changed backup settings here.
		d.describeValues("the new folders", nodeSettingsFile, before, d.Backups)
	}
	wasInterrupted := len(d.LockingOut) > 0
	if err := c.lockOut(d, previousHosts, now); err != nil {
		return fmt.Errorf("--lock-out: %w", err)
	}
	if err := d.vault.makeSecrets(c.Application); err != nil {
		return err
	}
	if c.SocketGroup != "" || slices.Contains(c.named, "socket-group") {
		if err := d.setSocketGroup(c.Application, c.SocketGroup); err != nil {
			return err
		}
	}
	d.updateListed(c.RestoreFrom != "")
	issuer := issuer{vault: d.vault, certFile: c.CACert, keyFile: c.CAKey, now: now, replacesLostKey: c.Rebuild}
	issuer.replacesCA = d.LockOut != nil && d.LockOut.CA
	issuer.mayHaveCA = wasInterrupted
	if issuer.replacesCA && c.CACert == "" && isOperatorsCertificate(d.vault.path(caCertFile)) {
		d.warn("a CA from init replaces your own; to use another one of yours, repeat this run with --ca-cert and --ca-key")
	}
	d.extended, err = issuer.certify(d.Hosts, c.Renew)
	if issuer.key != nil {
		d.reviewAuthorities(issuer.trusted)
	}
	return err
}

// lockOut replaces the secrets of the folders in --lock-out, and of those that an interrupted run has named.
func (c *Command) lockOut(d *deployment, previousHosts []host, now time.Time) (err error) {
	if len(c.LockOut) == 0 {
		return nil
	}
	d.IsRestore = d.IsRestore || c.RestoreFrom != ""
	d.LockOut, err = d.planLockOut(slices.Concat(d.LockingOut, c.LockOut), previousHosts)
	if err != nil {
		return err
	}
	d.LockingOut = d.LockOut.Names
	if d.LockOut.IsStaged() && !d.IsRestore {
		d.LastLockOut = now.UTC().Format(time.RFC3339Nano)
	}
	return d.replaceSecrets()
}

// deployment holds the state of one run of "holdfast init". The templates use its exported fields and methods by name.
type deployment struct {
	*plan
	report
	Out string

	vault *vault
}
