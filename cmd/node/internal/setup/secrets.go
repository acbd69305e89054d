package setup

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/cli"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/resp/text"
)

// The names of the ACL users that init sets up. The tools log in as the default user when they are given a node's own
// settings file.
const (
	defaultUser     = "default"
	applicationUser = "application"
	operatorUser    = "operator"
	monitoringUser  = "monitoring"
)

type user struct{ name, rights string }

var users = []user{
	{applicationUser, "~* &* " + basicCommands + " " + allKeysCommands},
	{monitoringUser, "+info"},
	{operatorUser, "~* &* +@all"},
}

func passwordFile(user string) string { return user + ".password" }

// makeSecrets generates the cluster secret, the passwords and the backup key on a first run, but not the TLS files. On
// any run it adds ACL users for new applications, and validates the existing secrets.
func (v *vault) makeSecrets(applications []string) error {
	if v.isNew() {
		v.makeRandom(secretFile)
		v.makeRandom(passwordFile(defaultUser))
	}
	if !v.has(backupKeyFile) && (v.isNew() || v.plan.Backups["backup-key-file"] == "") {
		if err := v.addBackupKey(); err != nil {
			return err
		}
	}
	secrets, err := v.get(secretFile)
	if err != nil {
		return err
	}
	if _, err := cli.ParseSecrets(secrets); err != nil {
		return fmt.Errorf("%s: %w", v.path(secretFile), err)
	}
	if err := v.makeUsers(applications); err != nil {
		return err
	}
	return v.updateDefaultUser()
}

// addBackupKey generates the key that encrypts new backups. Any earlier keys stay below it, for the older backups.
func (v *vault) addBackupKey() (err error) {
	var earlier []byte
	if v.has(backupKeyFile) || !v.isNew() && v.plan.Backups["backup-key-file"] != "" {
		earlier, err = v.get(backupKeyFile)
		if err != nil {
			return err
		}
	}
	plain, err := text.Decode(earlier)
	if err != nil {
		return fmt.Errorf("%s: %w", v.path(backupKeyFile), err)
	}
	key, err := backups.NewKey()
	v.put(backupKeyFile, fmt.Appendf(nil, "%s\n%s", key, plain))
	return err
}

func (v *vault) makeRandom(name string) {
	if !v.has(name) {
		v.put(name, fmt.Appendln(nil, rand.Text()))
	}
}

func (v *vault) password(user string) (string, error) {
	data, err := v.get(passwordFile(user))
	if err != nil {
		return "", err
	}
	password, err := cli.ParsePassword(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", v.path(passwordFile(user)), err)
	}
	return password, nil
}

// makeUsers adds new ACL users to users.acl, and checks that each existing user's password file still matches that
// file. applications are the values of --application, whose users it confines if they are not yet.
func (v *vault) makeUsers(applications []string) error {
	isNew := v.isNew() && !v.has(usersFile)
	inFile, err := resp.ReadACLFile(v.path(usersFile))
	if isNew {
		inFile, err = fsm.ParseUsers(nil)
	}
	if err != nil {
		return err
	}
	if err := v.plan.setApplications(applications, inFile, v); err != nil {
		return err
	}
	all := slices.Clone(users)
	for _, name := range v.plan.Applications {
		all = append(all, user{name, rightsOf(name)})
	}
	for _, u := range all {
		switch {
		case isNew || inFile.Get(u.name) == nil && slices.Contains(applications, u.name):
			err = v.addUser(u)
		case v.lacksOwnPassword(u.name) && inFile.Get(u.name) != nil:
			err = v.replaceLostPassword(u.name)
		case v.unsaved[passwordFile(u.name)] != nil && inFile.Get(u.name) != nil: // this run has replaced it in both files
		default:
			err = v.checkUser(u.name, inFile.Get(u.name))
		}
		if err != nil {
			return err
		}
		if old := inFile.Get(u.name); old != nil && slices.Contains(applications, u.name) && needsConfining(old) {
			v.editUser(u.name, confine)
		}
	}
	v.updateApplications()
	return nil
}

// addUser generates a password for u if it has none, and appends u to users.acl. That file gets only the password's
// hash, so that no node's host learns the password.
func (v *vault) addUser(u user) error {
	v.makeRandom(passwordFile(u.name))
	password, err := v.password(u.name)
	v.put(usersFile, fmt.Appendf(v.usersText(), "user %s on #%s %s\n", u.name, checksum([]byte(password)), u.rights))
	return err
}

// setPassword makes password the only one on a user's line in users.acl, if there is such a line.
func (v *vault) setPassword(name, password string) {
	v.editUser(name, func(line string) string {
		return aclPassword.ReplaceAllString(line, "") + " #" + checksum([]byte(password))
	})
}

// defaultUserComment marks the line of the user default in users.acl as generated.
const defaultUserComment = "# holdfast init gives the user default the password in default.password.\n"

// addDefaultUser gives the user default a line in users.acl, whose password updateDefaultUser sets. Without such a line,
// ACL LOAD brings back the password with which a node has started, so a leaked one would be valid until all nodes have
// restarted.
func (v *vault) addDefaultUser() {
	v.put(usersFile, fmt.Appendf(v.usersText(), "%suser %s on ~* &* +@all\n", defaultUserComment, defaultUser))
}

func (v *vault) updateDefaultUser() error {
	if !strings.Contains(string(v.usersText()), defaultUserComment) {
		return nil
	}
	password, err := v.password(defaultUser)
	v.setPassword(defaultUser, password)
	return err
}

// editUser changes a user's line in users.acl. edit gets and returns it without its line end.
func (v *vault) editUser(name string, edit func(line string) string) {
	var changed []byte
	for line := range strings.Lines(string(v.usersText())) {
		if words := strings.Fields(line); len(words) > 1 && strings.EqualFold(words[0], "user") && words[1] == name {
			if edited := edit(strings.TrimSpace(line)); edited != strings.TrimSpace(line) {
				line = edited + "\n"
			}
		}
		changed = append(changed, line...)
	}
	if !bytes.Equal(changed, v.usersText()) {
		v.put(usersFile, changed)
	}
}

// usersText returns users.acl with the changes of this run.
func (v *vault) usersText() []byte {
	lines := v.unsaved[usersFile]
	if lines == nil {
		lines, _ = readText(v.path(usersFile)) // the error is ignored: the file is new, or makeUsers has read it
	}
	return lines
}

// checkUser returns an error unless inFile, the user's entry in users.acl, accepts the password in that user's password
// file. The operator may have edited either file.
func (v *vault) checkUser(name string, inFile *fsm.User) error {
	password, err := v.password(name)
	if err != nil {
		return err
	}
	hash := checksum([]byte(password))
	mayBeOff := slices.Contains(v.plan.applications(), name) // that revokes an application
	if inFile == nil || !inFile.Enabled && !mayBeOff || !slices.Contains(inFile.Passwords, hash) {
		return fmt.Errorf("%s does not admit the user %s with the password in %s; that user's line needs \"on #%s\"",
			v.path(usersFile), name, passwordFile(name), hash)
	}
	return nil
}
