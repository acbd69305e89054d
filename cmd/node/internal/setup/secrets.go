package setup

import (
	"crypto/rand"
	"fmt"
	"slices"

	"filippo.io/age"

	"holdfast/cmd/node/internal/cli"
	"holdfast/resp"
)

// The ACL users. The tools log in as the default user with a node's own settings file.
const (
	defaultUser     = "default"
	applicationUser = "application"
	operatorUser    = "operator"
	monitoringUser  = "monitoring"
)

var users = []struct{ name, rights string }{
	{applicationUser, "~* &* +@all -@dangerous +info +role"}, // many client libraries send INFO when they connect, and ROLE in Sentinel mode
	{monitoringUser, "+info"},
	{operatorUser, "~* &* +@all"},
}

func passwordFile(user string) string { return user + ".password" }

// makeSecrets fills a new vault, except for what TLS needs.
func (v *vault) makeSecrets() error {
	v.makeRandom(secretFile)
	v.makeRandom(passwordFile(defaultUser))
	for _, user := range users {
		v.makeRandom(passwordFile(user.name))
	}
	if v.lacks(backupKeyFile) {
		identity, err := age.GenerateX25519Identity()
		if err != nil {
			return err
		}
		v.put(backupKeyFile, fmt.Appendln(nil, identity))
	}
	if v.lacks(usersFile) {
		return v.makeUsers()
	}
	return v.checkUsers()
}

func (v *vault) makeRandom(name string) {
	if v.lacks(name) {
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

// makeUsers writes only hashes, so that no node's host learns these passwords.
func (v *vault) makeUsers() error {
	var lines []byte
	for _, user := range users {
		password, err := v.password(user.name)
		if err != nil {
			return err
		}
		lines = fmt.Appendf(lines, "user %s on #%s %s\n", user.name, checksum([]byte(password)), user.rights)
	}
	v.put(usersFile, lines)
	return nil
}

// checkUsers makes sure that the passwords in the folders will work, because the operator may have edited either side.
func (v *vault) checkUsers() error {
	inFile, err := resp.ReadACLFile(v.path(usersFile))
	if err != nil {
		return err
	}
	for _, user := range users {
		password, err := v.password(user.name)
		if err != nil {
			return err
		}
		hash := checksum([]byte(password))
		if u := inFile.Get(user.name); u == nil || !u.Enabled || !slices.Contains(u.Passwords, hash) {
			return fmt.Errorf("%s does not admit the user %s with the password in %s; that user's line needs \"on #%s\"",
				v.path(usersFile), user.name, passwordFile(user.name), hash)
		}
	}
	return nil
}
