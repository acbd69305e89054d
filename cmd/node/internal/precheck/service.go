// Package precheck looks at a host as a node or an agent would at its start, but changes nothing and lets the old process run.
//
//	service  the user and the directories that the process gets
//	sandbox  what its systemd unit keeps from it
//	envfile  its environment
//	ports    whether it can listen once the old process has stopped
package precheck

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// These repeat the units in scripts/packaging.
const (
	PackagedUser     = "holdfast"
	PackagedSettings = "/etc/holdfast"
	StateDir         = "/var/lib/holdfast"
	runtimeDir       = "/run/holdfast-agent"
)

// StagedSettings stands for PackagedSettings in a check of files that are not installed yet. It is an inherited descriptor.
const StagedSettings = "/proc/self/fd/3"

// Service is what runs with a settings file.
type Service struct {
	packaged *user.User // nil unless a unit of the packages starts it
}

// ServiceOf takes an absolute path.
func ServiceOf(file string) (s Service) {
	if dir := filepath.Dir(file); dir == PackagedSettings || dir == StagedSettings {
		s.packaged, _ = user.Lookup(PackagedUser) // without the packages there is none
	}
	return s
}

// Enter gives this process the service's working directory and, if it is root's, the service's user, since root can read files that
// the service cannot. Without the packages, that user is the owner of a node's data. dataDir is "" for an agent.
func (s Service) Enter(dataDir string) error {
	account := s.packaged
	if account == nil && dataDir != "" {
		account = cmp.Or(ownerOf(filepath.Join(dataDir, "node.json")), ownerOf(dataDir))
	}
	if account != nil && account.Uid != "0" && os.Geteuid() == 0 {
		if err := become(account); err != nil {
			return fmt.Errorf("become the user %s: %w", account.Uid, err)
		}
	}
	switch {
	case s.packaged == nil:
		return nil
	case dataDir == "" || isMissing(StateDir):
		return os.Chdir("/")
	}
	return os.Chdir(StateDir)
}

// ownerOf returns nil for a file that cannot be found.
func ownerOf(path string) *user.User {
	var info unix.Stat_t
	if unix.Stat(path, &info) != nil {
		return nil
	}
	nameless := &user.User{Uid: fmt.Sprint(info.Uid), Gid: fmt.Sprint(info.Gid)}
	named, _ := user.LookupId(nameless.Uid)
	return cmp.Or(named, nameless)
}

func become(account *user.User) error {
	uid, uidErr := strconv.Atoi(account.Uid)
	gid, gidErr := strconv.Atoi(account.Gid)
	if err := cmp.Or(uidErr, gidErr); err != nil {
		return err
	}
	var groups []int
	ids, _ := account.GroupIds() // a user without a name has none
	for _, id := range ids {
		if group, err := strconv.Atoi(id); err == nil {
			groups = append(groups, group)
		}
	}
	return cmp.Or(syscall.Setgroups(groups), syscall.Setgid(gid), syscall.Setuid(uid), os.Setenv("HOME", account.HomeDir))
}

// UserName names the user of this process.
func UserName() string {
	id := strconv.Itoa(os.Geteuid())
	if account, err := user.LookupId(id); err == nil {
		return account.Username
	}
	return id
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// willGet reports whether systemd has yet to create a directory for the service.
func (s Service) willGet(dir string) bool {
	return s.packaged != nil && (dir == StateDir || dir == runtimeDir) && isMissing(dir)
}

// CanCreateIn returns why the service could not create a file in a directory.
func (s Service) CanCreateIn(dir string) error {
	if s.willGet(dir) {
		return nil
	}
	return access(dir+"/", unix.W_OK|unix.X_OK)
}

// CanMake is CanCreateIn for a directory that the service makes if it is missing.
func (s Service) CanMake(dir string) error {
	dir = filepath.Clean(dir)
	for isMissing(dir) && !s.willGet(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return s.CanCreateIn(dir)
}

// CanChange returns why this process could not read and write all that is at or below a path. Files may vanish meanwhile.
func CanChange(root string) error {
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		err = cmp.Or(err, access(path, unix.R_OK|unix.W_OK))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

func access(path string, mode uint32) error {
	if err := unix.Access(path, mode); err != nil {
		return &fs.PathError{Op: "write to", Path: path, Err: err}
	}
	return nil
}
