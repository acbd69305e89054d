package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/internal/atomicfile"
)

// recoverCommand is "holdfast recover". It turns a stopped, surviving node of a cluster that has lost its majority into
// a new one-node cluster.
type recoverCommand struct {
	Config  string   `help:"Take the node's settings from this file." placeholder:"FILE"`
	Dir     string   `help:"Recover the node that has this data directory. Default: ${default}." default:"holdfast-data" placeholder:"DIR"`
	Join    []string `help:"Ask the nodes at these bus addresses as well as the recorded members." sep:"none" placeholder:"HOST[:PORT]"`
	Ignore  []string `env:"-" help:"Do not ask these addresses, because what answers there is no node of this cluster." sep:"none" placeholder:"HOST:PORT"`
	Confirm string   `env:"-" help:"Perform the recovery. CLUSTER-ID is the id of the lost cluster, which a run without this flag prints." placeholder:"CLUSTER-ID"`
	Discard bool     `env:"-" help:"Recover the node although the backups are newer, and give up the writes that only they have."`

	BackupTo string `group:"Backups" help:"Compare the node with the scheduled backups in this destination. Default: the directory that the node's data names." placeholder:"DIR|s3://BUCKET/PREFIX"`
	cli.BackupAccess
	cli.BusCredentials // authenticates the queries to the old members; the recovery also replaces the secret in --secret-file
}

func (recoverCommand) Help() string {
	return `The command makes a new cluster of one stopped node. It first asks the old members, and refuses while
a majority is alive, another survivor has been recovered, or the backups are newer. Without --confirm it
changes nothing, and reports what the node has and what may be lost. The file in --secret-file gets a
new secret.

    holdfast recover --dir /var/lib/holdfast --secret-file /etc/holdfast.secret`
}

func (r *recoverCommand) Run() error {
	r.Upgrade.Warn(slog.Default())
	if err := r.checkUser(); err != nil {
		return err
	}
	node, err := cluster.OpenRemains(r.Dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer node.Close()
	switch {
	case r.Confirm == "" && node.Interrupted:
		fmt.Printf("An earlier run was interrupted. The node cannot start until this has finished:\n\n%s\n", r.confirmCommand(node))
		return nil
	case !node.Interrupted && !node.NeedsOthers():
		if cluster.IsReplaced(r.Confirm, node.ClusterID) {
			fmt.Printf("This was done already: node %s is the only voter of cluster %s. Start it.\n", node.NodeID, node.ClusterID)
			return nil
		}
		return fmt.Errorf("node %q needs no other node: it is the only voter of cluster %s. Start it", node.NodeID, node.ClusterID)
	case r.Confirm != "" && r.Confirm != node.ClusterID:
		return fmt.Errorf("node %q belongs to cluster %s, not to %s: nothing was changed", node.NodeID, node.ClusterID, r.Confirm)
	}
	var unreached []string
	if !node.Interrupted {
		if err := r.checkSecret(); err != nil {
			return fmt.Errorf("nothing was changed: the secret cannot be replaced (%w). Give the file that the node uses, "+
				"or leave out --secret-file: then the secret stays the same", err)
		}
		unreached, err = r.checkLost(node)
		if err != nil {
			return fmt.Errorf("%w. Nothing was changed", err)
		}
	}
	if r.Confirm == "" {
		r.explain(node, unreached)
		return nil
	}
	if !node.Interrupted {
		paragraph, areNewer := r.compareBackups(node)
		fmt.Print(paragraph)
		if areNewer && !r.Discard {
			return errBackupsAreNewer
		}
		if areNewer {
			r.repeatRevokes(node)
		}
	}
	fmt.Print(unreachedWarning(unreached))
	return r.recover(node)
}

// unreachedWarning returns a paragraph about the addresses that checkLost could not examine, or "" if there are none.
func unreachedWarning(unreached []string) string {
	if unreached == nil {
		return ""
	}
	slices.Sort(unreached)
	return "This host cannot reach the following addresses, so it cannot tell whether nodes run there. Make sure that none does.\n" +
		strings.Join(unreached, "") + "\n"
}

// checkLost contacts the old members, and returns an error unless the old cluster is really lost. An address in --join
// without a port gets the port at which this node listened for other nodes. unreached has a line for each address that
// may hide a running node, which is not the case if its host refuses the connection.
func (r *recoverCommand) checkLost(node *cluster.Remains) (unreached []string, err error) {
	_, port, _ := cli.SplitPort("bus", node.Bus())
	join, joinErr := flagvalue.Addresses(r.Join, port)
	ignore, ignoreErr := flagvalue.Addresses(r.Ignore, port)
	if err := cmp.Or(joinErr, ignoreErr); err != nil {
		return nil, err
	}
	survey := cluster.Survey{Join: join, Ignore: ignore, Unreached: func(address string, err error) {
		if !errors.Is(err, syscall.ECONNREFUSED) {
			unreached = append(unreached, fmt.Sprintf("  %s: %v\n", address, err))
		}
	}}
	credentials, err := r.Load(slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	if credentials != nil {
		survey.Credentials = credentials()
	}
	err = node.CheckLost(context.Background(), survey)
	return unreached, err
}

// checkSecret verifies in advance that replaceSecret can succeed, because a node whose recovery has begun does not
// start until the secret is replaced.
func (r *recoverCommand) checkSecret() error {
	if r.SecretFile == "" {
		return nil
	}
	if _, err := os.Stat(r.SecretFile); err != nil {
		return fmt.Errorf("secret-file: %w", cli.WithoutPath(err))
	}
	dir := filepath.Dir(r.SecretFile)
	if err := unix.Access(dir, unix.W_OK); err != nil {
		return fmt.Errorf("write to %s: %w", dir, err)
	}
	return nil
}

// checkUser returns an error unless this process runs as the owner of the node's data, so that the node can read the
// files that the recovery writes.
func (r *recoverCommand) checkUser() error {
	info, err := os.Stat(filepath.Join(r.Dir, "node.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // without node.json there is no owner to check, and cluster.OpenRemains reports the missing node
	}
	if err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && int(owner.Uid) != os.Geteuid() {
		return fmt.Errorf("the node in %s runs as the user with the id %d: run this command as that user, "+
			"or the node could not read its files", r.Dir, owner.Uid)
	}
	return nil
}

// confirmCommand returns the command line that performs the recovery: this run's flags for locating the node, the
// old members and the backups, plus --confirm. It omits --secret, which is never printed.
func (r *recoverCommand) confirmCommand(node *cluster.Remains) string {
	line := "    holdfast recover"
	for _, flag := range [][2]string{
		{"dir", r.Dir}, {"config", r.Config}, {"join", strings.Join(r.Join, ",")}, {"ignore", strings.Join(r.Ignore, ",")},
		{"secret-file", r.SecretFile}, {"peer-cert", r.PeerCert}, {"peer-key", r.PeerKey}, {"peer-ca", r.PeerCA}, {"peer-name", r.PeerName},
		{"backup-to", r.BackupTo}, {"backup-key-file", r.BackupKeyFile}, {"backup-s3-endpoint", r.BackupS3Endpoint},
		{"backup-s3-region", r.BackupS3Region}, {"backup-s3-keys-file", r.BackupS3KeysFile},
	} {
		if flag[1] != "" {
			line += " --" + flag[0] + " " + flagvalue.ShellWord(flag[1])
		}
	}
	if r.BackupS3IAM {
		line += " --backup-s3-iam"
	}
	return line + " --confirm " + node.ClusterID
}

func (r *recoverCommand) explain(node *cluster.Remains, unreached []string) {
	voters := node.Voters()
	fmt.Printf(`Node %s of cluster %s

  voters        %s; a majority is %d
  last entry    term %d, index %d
  last write    %s
  keys          %d

`, node.NodeID, node.ClusterID, strings.Join(voters, ", "), len(voters)/2+1, node.Term, node.Index,
		node.LastWrite.UTC().Format(time.DateTime+".000 UTC"), node.Keys)
	paragraph, areNewer := r.compareBackups(node)
	fmt.Print(paragraph, unreachedWarning(unreached))
	if node.Superseded != "" {
		fmt.Printf("WARNING: %s. Take another node if you can.\n\n", node.Superseded)
	}
	if node.Diverged {
		fmt.Print("WARNING: this node had found that its data differs from that of the others. Take another node if you can.\n\n")
	}
	fmt.Printf(`If %d of the voters can still be started with their data, do not go on: start them. Nothing is lost then.

Otherwise this node can become a new cluster.
- Writes may be missing that clients had an answer for: the other nodes had them, and this one did
  not get them. Nobody can tell whether there are any.
- The last writes in the log may never have been answered. They count from now on.
- If more nodes are left, run this command on each of them. Go on with the one whose last entry has the
  highest term. If the terms are equal, the highest index is the best. That does not hold for a node
  that has run from an old copy of its directory: see docs/operate/recover.md#two-histories.
- All other nodes of the old cluster must stay off. Keep their directories, and let them join the new
  cluster with new ones.
`, len(voters)/2+1)
	if r.SecretFile == "" {
		fmt.Print("- No --secret-file was given, so the secret stays the same. Give the file if the nodes have one.\n")
	}
	if areNewer {
		fmt.Printf("\nNothing was changed. To give up the writes that only the backups have:\n\n%s --discard\n", r.confirmCommand(node))
		return
	}
	fmt.Printf("\nNothing was changed. To go on:\n\n%s\n", r.confirmCommand(node))
}

// recoveryOf returns the note for the audit trail about the recovery of a node.
func recoveryOf(node *cluster.Remains) cli.Recovery {
	note := cli.Recovery{At: time.Now(), Lost: node.ClusterID}
	for _, member := range node.Members {
		if id := string(member.ID); id != node.NodeID {
			note.Removed = append(note.Removed, id)
		}
	}
	return note
}

func (r *recoverCommand) recover(node *cluster.Remains) error {
	clusterID, err := node.Recover(func() error {
		if err := recoveryOf(node).Save(r.Dir); err != nil {
			return fmt.Errorf("leave a note for the audit trail: %w", err)
		}
		if r.SecretFile == "" {
			return nil
		}
		return replaceSecret(r.SecretFile, oldSecret(r.SecretFile, node))
	})
	if err != nil {
		return fmt.Errorf("%w\nRun the same command again", err)
	}
	secret := `No --secret-file was given, so secret and certificates are the old ones. The new id of the cluster keeps
     the old nodes out. If somebody else could have the old secret or a certificate, replace them.`
	if r.SecretFile != "" {
		secret = fmt.Sprintf("%s has a new secret. Copy it to the new nodes. The old one is in\n     %s.", r.SecretFile, oldSecret(r.SecretFile, node))
	}
	fmt.Printf(`Node %s is now the only member of cluster %s.

  1. %s
  2. Start this node as before. It serves all keys at once.
  3. Start new nodes with EMPTY directories, and this node in --join. They become voters by themselves.

KEEP ALL OTHER NODES OF THE OLD CLUSTER OFF until their directories are moved aside. Several of them
together could go on as the old cluster, and serve clients that know their addresses.

The old files are in %s.
Keep them, and the other nodes' directories, until the new cluster is complete and you have checked its data.
`, node.NodeID, clusterID, secret, node.OldDir())
	return nil
}

// oldSecret returns the path under which the lost cluster's secret file is kept after a recovery.
func oldSecret(file string, node *cluster.Remains) string { return file + ".lost-" + node.ClusterID }

// replaceSecret moves the secret file to the path old, and writes a new secret to file. It is safe to call again after
// an interruption.
func replaceSecret(file, old string) error {
	err := os.Link(file, old)
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("keep the old secret: %w", err)
	}
	kept, _ := os.Stat(old)
	present, _ := os.Stat(file)
	if kept != nil && present != nil && os.SameFile(kept, present) {
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	if err := cli.MakeSecret(slog.New(slog.DiscardHandler), file); err != nil {
		return fmt.Errorf("make a new secret: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(file))
}
