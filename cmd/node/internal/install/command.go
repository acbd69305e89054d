package install

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/internal/localusers"
)

const etc = precheck.PackagedSettings

// Command is "holdfast install", which installs one folder from "holdfast init" on this host.
type Command struct {
	Folder   string   `arg:"" help:"The folder of this host's node or application."`
	Accounts []string `arg:"" optional:"" name:"account" sep:"none" help:"The accounts that may use the application's agent: names, numbers, @GROUP, all or none. Default: those of the last installation."`
	Step     int      `env:"-" help:"Install only the first or second step of a folder from holdfast init --lock-out, which prints when to do so." placeholder:"1|2"`

	Read Reader `kong:"-"`
}

// Help returns the detailed text that --help prints above the flags.
func (*Command) Help() string {
	return `The command checks that the folder belongs on this host and that the service can start with it. It then copies the changed files to /etc/holdfast, and starts the service if it is stopped. It restarts only a node that has not joined a cluster yet, and keeps files that were edited on this host.`
}

// installation holds the state of one run of "holdfast install".
type installation struct {
	service
	folder   string // absolute path of the folder to install
	read     Reader
	step     step
	accounts localusers.List // empty if the host keeps those that it has
}

// Run installs the folder, enables its service, and starts the service if it is stopped. It changes none of the
// service's files until all checks have passed.
func (c *Command) Run() error {
	if c.Step < 0 || step(c.Step) > presentNew {
		return errors.New("--step: want 1 or 2")
	}
	if os.Geteuid() != 0 {
		return errors.New("run this with sudo")
	}
	syscall.Umask(0o022)
	setVariables(nil) // clear the operator's variables, which the service does not inherit
	folder, err := filepath.Abs(c.Folder)
	if err != nil {
		return err
	}
	i := installation{folder: folder, read: c.Read, step: step(c.Step)}
	i.accounts, err = localusers.Parse(c.Accounts...)
	if err != nil {
		return err
	}
	i.service, err = serviceFor(folder)
	if err != nil {
		return err
	}
	os.Mkdir(etc, 0o755) // the error is ignored, because opening the directory then fails too
	lock, err := os.Open(etc)
	if err != nil {
		return err
	}
	defer lock.Close()
	// Lock /etc/holdfast, which waits for any concurrent installation. The error is ignored, because some file systems
	// have no locks.
	syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)

	locksOut := i.locksOut()
	files, err := i.prepare()
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed in %s", err, etc)
	}
	if err := files.commit(i.gid); err != nil {
		return fmt.Errorf("%w; the service can still start, so fix that error and run this again", err)
	}
	switch {
	case locksOut && files.keepsCredentials():
		return errUnmerged
	case i.step != complete:
		fmt.Printf("Step %d is installed. Changed files: %s.\n", i.step, listOf(files.changed()))
		return nil
	}
	i.printAccounts()
	if i.awaitsCluster() && files.mayHaveNewSettings() {
		// The node serves nobody, and could wait forever with its previous settings, such as a mistyped restore-from.
		systemctl("stop", i.name) // the error is ignored, because the service then counts as running
	}
	if isActive(i.name) {
		i.printNextSteps(files.changed(), locksOut)
		return systemctl("enable", "--quiet", i.name)
	}
	if err := i.start(); err != nil {
		return errors.Join(err, files.revert(i.gid))
	}
	if err := systemctl("enable", "--quiet", i.name); err != nil {
		return err
	}
	fmt.Println(i.name, "has started, and will start at every boot.")
	return nil
}

// prepare decides for each file whether it is replaced or kept, and checks that the service can start with the result.
func (i installation) prepare() (fileSet, error) {
	present := i.settings(i.unit, onHost)
	offered := i.settings(nil, func(name string) string { return filepath.Join(i.folder, name) })
	isUpdate, err := i.checkIdentity(present, offered)
	if err != nil {
		return nil, fmt.Errorf("%w\nBefore you copy another folder to %s, rename this one, or scp -r would merge the two", err, i.folder)
	}
	files, err := compareFiles(i.folder, isUpdate)
	if err != nil {
		return nil, err
	}
	if !isUpdate && i.step != complete {
		return nil, errors.New("this host has no earlier version of the folder, so it needs no steps; run the folder's install.sh once the other hosts have had theirs")
	}
	if isUpdate && i.locksOut() && isActive(i.name) {
		if err := i.step.refuseSkipping(files, i.folder); err != nil {
			return nil, err
		}
	}
	files = i.step.of(files)
	result := i.settings(i.unit, files.source)
	if len(i.accounts) > 0 {
		local, err := i.accountsFile(result)
		if err != nil {
			return nil, err
		}
		files = append(files, local)
	}
	if !i.isNode() {
		if err := i.check(files, result); err != nil {
			return nil, err
		}
		return files, i.joinGroup(result.values["unix-socket-group"])
	}
	if err := cmp.Or(refuseOtherDir(present, result), refuseOtherHost(offered), i.refuseEmptyStart(offered, result)); err != nil {
		return nil, err
	}
	if err := i.check(files, result); err != nil {
		return nil, err
	}
	isRotation := isUpdate && i.step == complete && !i.locksOut() // a lock-out has its own steps
	if isRotation && len(result.secrets()) > 0 && !cli.AcceptEachOther(present.secrets(), result.secrets()) {
		fmt.Println("Warning: the new cluster secret skips a step of a rotation, so this node will not reach nodes that still have the previous one.")
	}
	return files, i.allowBackups(result.values["backup-to"])
}

// locksOut reports whether the folder has a new secret and CA from "holdfast init --lock-out", and the host has not
// had its complete installation.
func (i installation) locksOut() bool {
	ours, _ := ReadManifest(onHost(i.manifest)) // checkIdentity reports the errors
	theirs, _ := ReadManifest(filepath.Join(i.folder, i.manifest))
	return theirs.LockOut != "" && theirs.LockOut != ours.LockOut
}

// awaitsCluster reports whether the service is a node that has started, but has never been a member of a cluster.
func (i installation) awaitsCluster() bool {
	dir := i.settings(i.unit, onHost).dir()
	return i.isNode() && cli.HoldsNode(dir) && !cli.HoldsMember(dir)
}

func listOf(names []string) string { return cmp.Or(strings.Join(names, " "), "none") }

func (i installation) printNextSteps(changed []string, locksOut bool) {
	fmt.Printf("%s keeps running. Changed files: %s.\n", i.name, listOf(changed))
	if locksOut {
		return // init has printed the steps, whose order matters
	}
	if slices.Contains(changed, "users.acl") {
		fmt.Println("Apply the users with ACL LOAD, once all nodes have the file.")
	}
	switch {
	case slices.Equal(changed, []string{nodeService.envFile}):
		fmt.Println("The node rereads its S3 keys. The file's other variables apply from the next restart:", i.restart)
	case slices.ContainsFunc(changed, isSettings):
		fmt.Println("Changed settings apply from the next restart:", i.restart)
	}
}
