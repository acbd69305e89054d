package precheck

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// LookupUser returns the account with a name or a uid, or nil if there is none. Package os/user reads only /etc/passwd in
// a static binary, so getent is asked for the accounts from LDAP, SSSD and the like.
func LookupUser(nameOrID string) *user.User {
	if account, err := user.Lookup(nameOrID); err == nil {
		return account
	}
	if account, err := user.LookupId(nameOrID); err == nil {
		return account
	}
	line, _ := exec.Command("/usr/bin/getent", "passwd", nameOrID).Output() // an absolute path, because an env file may set PATH
	fields := strings.Split(string(line), ":")
	if len(fields) < 7 {
		return nil
	}
	return &user.User{Username: fields[0], Uid: fields[2], Gid: fields[3], HomeDir: fields[5]}
}

// ownerOf returns the owner of a file, or nil if the file cannot be found.
func ownerOf(path string) *user.User {
	var info unix.Stat_t
	if unix.Stat(path, &info) != nil {
		return nil
	}
	nameless := &user.User{Uid: fmt.Sprint(info.Uid), Gid: fmt.Sprint(info.Gid)}
	return cmp.Or(LookupUser(nameless.Uid), nameless)
}

// groupsOf returns the ids of an account's groups. A uid without an account has none.
func groupsOf(account *user.User) (groups []int) {
	ids, _ := account.GroupIds()
	if account.Username != "" {
		listed, _ := exec.Command("/usr/bin/id", "-G", "--", account.Username).Output() // also has the groups outside /etc/group
		ids = append(ids, strings.Fields(string(listed))...)
	}
	for _, id := range ids {
		if group, err := strconv.Atoi(id); err == nil {
			groups = append(groups, group)
		}
	}
	return groups
}

func become(account *user.User) error {
	uid, uidErr := strconv.Atoi(account.Uid)
	gid, gidErr := strconv.Atoi(account.Gid)
	if err := cmp.Or(uidErr, gidErr); err != nil {
		return err
	}
	return cmp.Or(syscall.Setgroups(groupsOf(account)), syscall.Setgid(gid), syscall.Setuid(uid), os.Setenv("HOME", account.HomeDir))
}

// UserName returns the name of this process's effective user, or its uid if it has no name.
func UserName() string {
	id := strconv.Itoa(os.Geteuid())
	if account := LookupUser(id); account != nil {
		return account.Username
	}
	return id
}
