package setup

import (
	"crypto/rand"
	"fmt"
	"slices"

	"filippo.io/age"

	"holdfast/cmd/node/internal/cli"
	"holdfast/fsm"
	"holdfast/resp"
)

// The ACL users. The tools log in as the default user with a node's own settings file.
const (
	defaultUser     = "default"
	applicationUser = "application"
	operatorUser    = "operator"
	monitoringUser  = "monitoring"
)

// applicationCommands has INFO and ROLE because many client libraries send the first when they connect, and both in Sentinel mode.
const applicationCommands = "+@all -@dangerous +info +role"

type user struct{ name, rights string }

var users = []user{
	{applicationUser, "~* &* " + applicationCommands},
	{monitoringUser, "+info"},
	{operatorUser, "~* &* +@all"},
}

func passwordFile(user string) string { return user + ".password" }

// makeSecrets fills a new vault, except for what TLS needs, and adds applications.
func (v *vault) makeSecrets(applications []string) error {
	if v.isNew() {
		v.makeRandom(secretFile)
		v.makeRandom(passwordFile(defaultUser))
	}
	if !v.has(backupKeyFile) && (v.isNew() || v.plan.Backups["backup-key-file"] == "") {
		identity, err := age.GenerateX25519Identity()
		if err != nil {
			return err
		}
		v.put(backupKeyFile, fmt.Appendln(nil, identity))
	}
	secrets, err := v.get(secretFile)
	if err != nil {
		return err
	}
	if _, err := cli.ParseSecrets(secrets); err != nil {
		return fmt.Errorf("%s: %w", v.path(secretFile), err)
	}
	return v.makeUsers(applications)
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

// makeUsers adds the new ACL users, and checks the others.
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
		if isNew || inFile.Get(u.name) == nil && slices.Contains(applications, u.name) {
			err = v.addUser(u)
		} else {
			err = v.checkUser(u.name, inFile.Get(u.name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addUser writes only a hash, so that no node's host learns the password.
func (v *vault) addUser(u user) error {
	v.makeRandom(passwordFile(u.name))
	password, err := v.password(u.name)
	lines := v.unsaved[usersFile]
	if lines == nil {
		lines, _ = readText(v.path(usersFile)) // it is new, or makeUsers has read it
	}
	v.put(usersFile, fmt.Appendf(lines, "user %s on #%s %s\n", u.name, checksum([]byte(password)), u.rights))
	return err
}

// checkUser makes sure that the password in a folder will work, because the operator may have edited either side.
func (v *vault) checkUser(name string, inFile *fsm.User) error {
	password, err := v.password(name)
	if err != nil {
		return err
	}
	hash := checksum([]byte(password))
	if inFile == nil || !inFile.Enabled || !slices.Contains(inFile.Passwords, hash) {
		return fmt.Errorf("%s does not admit the user %s with the password in %s; that user's line needs \"on #%s\"",
			v.path(usersFile), name, passwordFile(name), hash)
	}
	return nil
}
