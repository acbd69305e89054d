package localusers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"
)

// ErrUnknown means that the host has no account or group of a name. Any other error of a lookup may be temporary.
var ErrUnknown = errors.New("this host has no such account or group")

// directory is the host's database of accounts and groups. Its methods may block.
type directory interface {
	user(nameOrID string) (uid uint32, err error)
	group(nameOrID string) (gid uint32, err error)

	// groupsOf returns the primary and the supplementary groups of an account.
	groupsOf(uid uint32) ([]uint32, error)

	// name returns the name of an account, or its number if it has none.
	name(uid uint32) string
}

// system is the real directory. In a static binary, package os/user reads only /etc/passwd and /etc/group, so system
// also runs getent and id, which know the accounts of LDAP, SSSD and systemd.
type system struct{}

// Name returns the name of an account, or its number if it has none.
func Name(uid uint32) string { return system{}.name(uid) }

func (system) user(nameOrID string) (uint32, error) {
	if uid, ok := parseID(nameOrID); ok {
		return uid, nil
	}
	account, err := user.Lookup(nameOrID)
	if err == nil {
		return idOf(account.Uid)
	}
	return idFromGetent("passwd", nameOrID)
}

func (system) group(nameOrID string) (uint32, error) {
	if gid, ok := parseID(nameOrID); ok {
		return gid, nil
	}
	group, err := user.LookupGroup(nameOrID)
	if err == nil {
		return idOf(group.Gid)
	}
	return idFromGetent("group", nameOrID)
}

func (s system) groupsOf(uid uint32) ([]uint32, error) {
	// Ask id first, because an account of /etc/passwd can be in a group of a directory service.
	out, err := ask("id", "-G", "--", s.name(uid))
	numbers := strings.Fields(out)
	if errors.Is(err, ErrUnknown) {
		numbers, err = groupsInFiles(uid)
	}
	if err != nil {
		return nil, err
	}
	var gids []uint32
	for _, number := range numbers {
		if gid, ok := parseID(number); ok {
			gids = append(gids, gid)
		}
	}
	return gids, nil
}

func groupsInFiles(uid uint32) ([]string, error) {
	account, err := user.LookupId(formatID(uid))
	if err != nil {
		return nil, ErrUnknown
	}
	return account.GroupIds()
}

func (system) name(uid uint32) string {
	number := formatID(uid)
	if account, err := user.LookupId(number); err == nil {
		return account.Username
	}
	if fields, err := getent("passwd", number); err == nil {
		return fields[0]
	}
	return number
}

func idFromGetent(database, name string) (uint32, error) {
	fields, err := getent(database, name)
	if err != nil {
		return 0, err
	}
	return idOf(fields[2])
}

// getent returns the fields of an entry of the database passwd or group. The first is the name, and the third the id.
func getent(database, key string) ([]string, error) {
	line, err := ask("getent", database, "--", key)
	if err != nil {
		return nil, err
	}
	fields := strings.Split(line, ":")
	if len(fields) < 4 {
		return nil, ErrUnknown
	}
	return fields, nil
}

// askTimeout limits the wait for a directory service.
const askTimeout = 5 * time.Second

// ask returns the output of a program in /usr/bin. The error is ErrUnknown if the program finds nothing or is missing.
func ask(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, "/usr/bin/"+program, args...)
	command.Env = []string{} // the server's environment may hold passwords
	command.WaitDelay = time.Second
	out, err := command.Output()
	exit, hasRun := errors.AsType[*exec.ExitError](err)
	switch {
	case errors.Is(err, fs.ErrNotExist), hasRun && exit.Exited():
		return "", ErrUnknown
	case err != nil:
		return "", fmt.Errorf("run %s: %w", program, err)
	}
	return string(out), nil
}

func idOf(number string) (uint32, error) {
	id, ok := parseID(number)
	if !ok {
		return 0, ErrUnknown
	}
	return id, nil
}

func formatID(id uint32) string { return strconv.FormatUint(uint64(id), 10) }
