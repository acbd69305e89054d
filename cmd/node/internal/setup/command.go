package setup

import (
	"io"
	"os"
	"time"

	"holdfast/cmd/node/internal/cli"
)

// Command is "holdfast init".
type Command struct {
	Hosts  []string `env:"-" help:"Run nodes on these hosts, named as the other nodes and the agents reach them. The port defaults to 6379. Default: the hosts of the last run." sep:"none" placeholder:"HOST[:PORT]"`
	Out    string   `env:"-" required:"" help:"Write the folders into this directory, which must be new, empty or that of an earlier run." placeholder:"DIR"`
	Renew  bool     `env:"-" help:"Issue new certificates for the nodes, even if the present ones have more than 30 days left."`
	CACert string   `env:"-" name:"ca-cert" help:"Issue the certificates under this CA of your own. If it is an intermediate, append its chain up to the root. Default: a new CA." placeholder:"FILE"`
	CAKey  string   `env:"-" name:"ca-key" help:"Read the CA's private key from this file, which is copied nowhere." placeholder:"FILE"`

	BackupTo string `group:"Backups" help:"Have the cluster write encrypted backups and its log to this destination. A directory must be shared by all nodes. Default: that of the last run, or none." placeholder:"DIR|s3://BUCKET/PREFIX"`
	cli.BackupAccess
}

// Help is the text above the flags.
func (*Command) Help() string {
	return `The command writes a folder for each node, and one each for application hosts, the operator and Prometheus. It contacts no host.

    holdfast init --hosts db1,db2,db3 --out shop

Keep the directory, and run the command again to add a host, to schedule backups or to renew the certificates. It replaces no secret, and no file that you have edited.`
}

// Run writes the folders, and prints what remains to be done.
func (c *Command) Run() error { return c.run(os.Stdout, time.Now()) }

// run makes everything in memory first, so that a refusal changes no file.
func (c *Command) run(out io.Writer, now time.Time) error {
	v, err := openVault(c.Out)
	if err != nil {
		return err
	}
	defer v.close()
	d := &deployment{plan: v.plan, Out: c.Out, IsNew: v.isNew(), vault: v}
	d.Added, d.Dropped, err = d.setHosts(c.Hosts)
	if err != nil {
		return err
	}
	if err := d.setBackups(c.BackupTo, c.BackupAccess, v); err != nil {
		return err
	}
	if err := v.makeSecrets(); err != nil {
		return err
	}
	issuer := issuer{vault: v, certFile: c.CACert, keyFile: c.CAKey, now: now}
	d.Expiry, err = issuer.certify(d.Hosts, c.Renew)
	if err != nil {
		return err
	}
	files, err := d.files()
	if err != nil {
		return err
	}
	if err := v.save(); err != nil {
		return err
	}
	if err := d.write(files); err != nil {
		return err
	}
	if err := v.savePlan(); err != nil {
		return err
	}
	return templates.ExecuteTemplate(out, "report", d)
}

// deployment is one run. The templates read its exported fields.
type deployment struct {
	*plan
	Out            string
	IsNew          bool
	Added, Dropped []host
	Expiry         time.Time // of the first certificate to expire
	Changed        []string  // folders
	Edited         []string  // files that would have changed

	vault *vault
}
