// Package precheck inspects a host as a node or an agent would at startup, but changes nothing and lets the old process
// keep running.
//
//	service  the user and the directories that the process gets
//	user     the accounts of the host
//	group    the groups to which an agent can give its socket
//	unit     the arguments and variables that its systemd unit gives it
//	sandbox  the files that its systemd unit hides or makes read-only
//	envfile  its environment variables
//	ports    whether it can listen once the old process has stopped
//	clients  the accounts that use its port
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

	"golang.org/x/sys/unix"
)

// The user and directories of the packaged services. They must match the systemd units in scripts/packaging.
const (
	PackagedUser     = "holdfast"
	PackagedSettings = "/etc/holdfast"
	StateDir         = "/var/lib/holdfast"
	AgentRuntimeDir  = "/run/holdfast-agent"
	NodeSettings     = PackagedSettings + "/holdfast.conf"
	NodeVariables    = PackagedSettings + "/s3.env"
	AgentVariables   = PackagedSettings + "/agent.env"
	agentUnit        = "holdfast-agent.service"
)

// StagedSettings replaces PackagedSettings when "holdfast install" checks files that are not installed yet. It is a
// directory that the check process inherits as descriptor 3.
const StagedSettings = "/proc/self/fd/3"

// Service describes how the node or agent with a given settings file is run: by a packaged systemd unit, or in some
// other way.
type Service struct {
	packaged *user.User // the service's user; nil unless a packaged systemd unit runs the service
	isStaged bool       // the settings are those that "holdfast install" is about to install
}

// ServiceOf returns the service that runs with a settings file, whose path must be absolute.
func ServiceOf(file string) (s Service) {
	if dir := filepath.Dir(file); dir == PackagedSettings || dir == StagedSettings {
		s.packaged = LookupUser(PackagedUser) // stays nil on a host without the packages, which lacks this user
		s.isStaged = dir == StagedSettings
	}
	return s
}

// IsPackaged reports whether the settings are in the package's directory, on a host that has the package's user.
func (s Service) IsPackaged() bool { return s.packaged != nil }

// IsStaged reports whether the settings are those that "holdfast install" is about to install.
func (s Service) IsStaged() bool { return s.isStaged }

// Enter switches this process to the service's working directory and, if the process runs as root, to the service's
// user, since root can read files that the service cannot. If no packaged systemd unit runs the service, the working
// directory stays, and the user is the owner of the node's data in dataDir. dataDir is "" for an agent.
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

// LetRead lets the packaged service read a new file that only its owner may read so far. It does nothing for another service.
func (s Service) LetRead(f *os.File) error {
	if s.packaged == nil {
		return nil
	}
	gid, err := strconv.Atoi(s.packaged.Gid)
	if err != nil {
		return err
	}
	if err := f.Chown(-1, gid); err != nil {
		return err
	}
	return f.Chmod(0o640)
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// willBeCreated reports whether dir is missing, but systemd will create it when it starts the service.
func (s Service) willBeCreated(dir string) bool {
	return s.packaged != nil && (dir == StateDir || dir == AgentRuntimeDir) && isMissing(dir)
}

// CanCreateIn returns an error if the service could not create a file in dir.
func (s Service) CanCreateIn(dir string) error {
	if s.willBeCreated(dir) {
		return nil
	}
	return access(dir+"/", unix.W_OK|unix.X_OK)
}

// CanMake is like CanCreateIn, but for a directory that the service creates if it is missing. It then checks the
// nearest existing parent.
func (s Service) CanMake(dir string) error {
	dir = filepath.Clean(dir)
	for isMissing(dir) && !s.willBeCreated(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return s.CanCreateIn(dir)
}

// CanChange returns an error unless this process can read and write everything at or below root. Files that are
// missing, or vanish during the walk, are ignored.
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
