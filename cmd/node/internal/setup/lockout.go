package setup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/resp"
)

// loginsFile, in private/, lists the administrators' logins that a lock-out has replaced, one "USER PASSWORD" a line.
// The printed steps need one of them to give the cluster the new passwords.
const loginsFile = "previous-logins"

// lockOut is what --lock-out replaces. It is derived from the files that the named folders get, and a file for which
// there is no rule is an error, so that a secret which is added to a folder cannot be forgotten here.
type lockOut struct {
	Names     []string // the folders that --lock-out names
	Nodes     []string // the ids of the nodes among them
	Remaining []host   // the hosts whose nodes keep running
	MayRun    []host   // the hosts that an earlier run of this lock-out has added, and that may not be installed yet
	Users     []string // the ACL users whose passwords are replaced
	ToClose   []string // the ACL users whose connections have to be closed

	Secret, CA, BackupKey bool // whether these are replaced
	S3Keys                bool // whether the folders had S3 keys, which only their provider can replace
	AllUsers              bool // whether the folders had every password, or its hash
	isRepeated            bool // whether the run names all folders of the plan's replacement
}

// replacement records the last lock-out that has set up new nodes. init contacts no host, so a repeated run cannot tell
// whether they are installed, and relies only on the hosts from before.
type replacement struct {
	Names  []string `json:"names"`  // the folders in --lock-out
	Before []host   `json:"before"` // the hosts before its first run
}

// planLockOut works out what the named folders hold. before are the hosts of the previous run.
func (d *deployment) planLockOut(names []string, before []host) (*lockOut, error) {
	if d.vault.isNew() {
		return nil, fmt.Errorf("%s is not the directory of an earlier run", d.Out)
	}
	l := &lockOut{}
	for name := range strings.SplitSeq(strings.Join(names, ","), ",") {
		if hosts, err := parseHosts([]string{name}, defaultPort); err == nil && len(hosts) == 1 && !slices.Contains(d.Applications, name) {
			name = hosts[0].ID()
		}
		originals, isNode := d.heldBy(name)
		if originals == nil {
			return nil, fmt.Errorf("%s has no folder %q; want a node's name, or one of %s. With %s, all secrets are replaced",
				d.Out, name, strings.Join(slices.Concat(d.applications(), []string{operatorFolder, monitoringFolder}), ", "), vaultFolder)
		}
		l.Names = appendOnce(l.Names, name)
		if isNode {
			l.Nodes = appendOnce(l.Nodes, name)
		}
		for _, original := range originals {
			if err := l.add(original); err != nil {
				return nil, err
			}
		}
	}
	if l.AllUsers {
		l.Users = append(d.applications(), defaultUser, monitoringUser, operatorUser)
	}
	return l, d.findRemaining(l, before)
}

// findRemaining sets the hosts of a lock-out whose nodes keep running, and checks that they are a majority.
func (d *deployment) findRemaining(l *lockOut, before []host) error {
	kept := d.hostsWhere(func(id string) bool {
		return d.Checksums[filepath.Join(id, nodeSettingsFile)] != "" && !slices.Contains(l.Nodes, id)
	})
	if d.IsRestore {
		l.Remaining, d.Replacement = kept, nil
		return nil
	}
	members, isOmitted := before, func(name string) bool { return !slices.Contains(l.Names, name) }
	l.isRepeated = d.Replacement != nil && !slices.ContainsFunc(d.Replacement.Names, isOmitted)
	if l.isRepeated {
		members = d.Replacement.Before
		l.MayRun = without(kept, members)
	}
	l.Remaining = without(kept, l.MayRun)
	if 2*len(l.Remaining) <= len(members) {
		err := fmt.Errorf("the other nodes are no majority; add --restore-from, or recover the cluster and then lock out %s", vaultFolder)
		if len(l.MayRun) > 0 {
			err = fmt.Errorf("%w. If you have finished the steps for %s, leave that out", err, strings.Join(d.Replacement.Names, ","))
		}
		return err
	}
	if slices.ContainsFunc(kept, func(h host) bool { return !slices.Contains(before, h) }) {
		return errors.New("change the ports in another run")
	}
	switch {
	case len(l.Remaining) < len(d.Hosts):
		d.Replacement = &replacement{l.Names, members}
	case len(l.Remaining) < len(before):
		d.Replacement = nil
	}
	return nil
}

// heldBy returns the names in private/ of the files whose contents a folder has, or nil for an unknown folder. A node
// stays known by its certificate after it was dropped from the hosts.
func (d *deployment) heldBy(name string) (originals []string, isNode bool) {
	if h := (host{Name: name}); storage.ValidNodeID(name) && d.vault.has(certFileOf(h)) {
		originals = append(d.nodeFolder(h).originals(), backupKeyFile) // the host keeps this file and the next if its folder loses them
		if d.vault.has(s3KeysFile) {
			originals = append(originals, s3KeysFile)
		}
		return originals, true
	}
	if name == vaultFolder {
		originals, _ = d.heldBy(d.Contact().ID())
		originals = append(originals, caKeyFile)
	}
	for _, f := range d.folders() {
		if f.name == name || name == vaultFolder {
			originals = append(originals, f.originals()...)
			isNode = f.name == name && f.host != host{}
		}
	}
	return originals, isNode
}

// add records what has to be replaced because somebody has the file original.
func (l *lockOut) add(original string) error {
	switch user, isPassword := strings.CutSuffix(original, passwordFile("")); {
	case filepath.Ext(original) == ".crt": // a certificate is public
	case isPassword && user == operatorUser: // CONFIG GET shows requirepass
		l.Users = appendOnce(appendOnce(l.Users, user), defaultUser)
	case isPassword:
		l.Users = appendOnce(l.Users, user)
	case original == usersFile:
		l.AllUsers = true
	case original == secretFile:
		l.Secret = true
	case original == backupKeyFile:
		l.BackupKey = true
	case original == s3KeysFile:
		l.S3Keys = true
	case original == caKeyFile, isNodeKey(original):
		// Clients read no revocation lists, and whoever can pose as a node gets their passwords.
		l.CA, l.AllUsers = true, true
	default:
		return fmt.Errorf("init cannot replace %s", original)
	}
	return nil
}

func isNodeKey(name string) bool {
	matches, _ := filepath.Match(keyFileOf(host{Name: "*"}), name)
	return matches
}

// HadAdministrator reports whether the folders had a login that can change ACL users.
func (l *lockOut) HadAdministrator() bool { return slices.Contains(l.Users, defaultUser) }

// IsStaged reports whether the hosts have to install their folders in several steps.
func (l *lockOut) IsStaged() bool { return l.Secret || l.CA }

// replaceSecrets replaces the secrets of the lock-out in private/, except for the CA, which the issuer replaces. It reads
// no old value that it does not need, so that it can repeat an interrupted run.
func (d *deployment) replaceSecrets() error {
	l, v := d.LockOut, d.vault
	inFile, err := resp.ReadACLFile(v.path(usersFile))
	if err != nil {
		return err
	}
	previous := v.login(operatorUser) + v.login(defaultUser)
	l.Users = slices.DeleteFunc(l.Users, func(user string) bool { return d.IsConfined(user) && v.lacksUser(user, inFile) })
	for _, user := range l.Users {
		password := rand.Text()
		v.put(passwordFile(user), fmt.Appendln(nil, password))
		v.setPassword(user, password)
	}
	l.ToClose = l.Users
	if l.HadAdministrator() {
		v.keepLogins(previous + v.login(operatorUser))
		if inFile.Get(defaultUser) == nil {
			v.addDefaultUser()
		}
		d.closeOtherUsers(inFile)
	}
	if l.Secret {
		v.put(secretFile, fmt.Appendln(nil, rand.Text()))
	}
	if l.CA {
		keys, _ := fs.Glob(os.DirFS(v.dir), keyFileOf(host{Name: "*"})) // the only error is a bad pattern
		v.removed = append(keys, caKeyFile)
	}
	if l.BackupKey {
		return v.addBackupKey()
	}
	return nil
}

// closeOtherUsers adds the remaining users of the ACL file to ToClose, because an administrator may have logged in as any
// of them. It warns of those whose passwords are exposed, but unknown to init.
func (d *deployment) closeOtherUsers(inFile *fsm.Users) {
	for _, user := range inFile.All() {
		if slices.Contains(d.LockOut.Users, user.Name) {
			continue
		}
		d.LockOut.ToClose = append(slices.Clip(d.LockOut.ToClose), user.Name)
		if d.LockOut.AllUsers {
			d.warn("init has not created the ACL user %q, so replace its password in %s yourself", user.Name, d.vault.path(usersFile))
		}
	}
}

// login returns an ACL user's line for loginsFile, or "" if its password is unknown.
func (v *vault) login(user string) string {
	password, err := v.password(user)
	if err != nil {
		return ""
	}
	return user + " " + password + "\n"
}

// keepLogins puts lines at the top of loginsFile. The earlier ones stay, because the steps of an earlier lock-out may
// not have been followed.
func (v *vault) keepLogins(lines string) {
	earlier, _ := readText(v.path(loginsFile)) // the error is ignored, because the first lock-out finds no file
	var all []string
	for line := range strings.Lines(lines + string(earlier)) {
		all = appendOnce(all, line)
	}
	v.put(loginsFile, []byte(strings.Join(all, "")))
}

// NewNodes lists the hosts whose nodes a lock-out sets up from scratch, unless an earlier run of it has done so.
func (d *deployment) NewNodes() []host { return without(d.Hosts, d.LockOut.Remaining) }

// ToStop lists the new machines that have a locked-out node's name, if an earlier run's steps may have started their
// nodes. They take no steps, because the name may still be the stolen host's, so they need a stop before the installation.
func (d *deployment) ToStop() []host {
	return d.hostsWhere(func(id string) bool { return d.LockOut.isRepeated && slices.Contains(d.LockOut.Nodes, id) })
}

// EndsAllSessions reports whether a locked-out folder gave access to the sessions of all applications.
func (d *deployment) EndsAllSessions() bool {
	return d.LockOut.HadAdministrator() || slices.Contains(d.LockOut.Users, applicationUser)
}

// reviewLockOut warns of edited files that keep replaced credentials, and adds the locked-out nodes that an earlier run
// has dropped to those that have to be removed.
func (d *deployment) reviewLockOut() {
	for _, name := range slices.Sorted(maps.Keys(d.Edits)) {
		edited, _ := os.ReadFile(filepath.Join(d.Out, name))
		if slices.Contains(d.Unmerged, name) && (filepath.Ext(name) != ".conf" || bytes.Contains(edited, []byte("requirepass"))) {
			d.warn("the lock-out is incomplete until you have merged %s, so do that before the steps below", d.Path(name))
		}
	}
	for _, id := range d.LockOut.Nodes {
		if !(host{Name: id}).isAmong(d.Hosts) {
			d.Dropped = appendOnce(d.Dropped, id)
		}
	}
}
