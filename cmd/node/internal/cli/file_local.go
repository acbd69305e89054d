package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/conf"
	"holdfast/resp/text"
)

// LocalSuffix turns the path of a settings file into that of its local file, whose lines count as if they were appended.
//
// The local file is for the lines with which release 0.6.0 would not start. That release never opens it, so an operator
// can add those lines before an upgrade and keep them through a rollback. It takes no other line, because a rollback would
// silently drop that, even a password.
const LocalSuffix = ".local"

// LocalUsers is the name of the setting that admits local accounts without a password.
const LocalUsers = "local-users"

func belongsInLocalFile(name, value string) bool {
	return name == LocalUsers || name == "backup-key-file" && value == backups.NoKey
}

// addLocalFile adds the lines of f's local file, if there is one. flags are the settings of f's role.
func (f settingsFile) addLocalFile(flags []*kong.Flag) error {
	path := f.path + LocalSuffix
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && !f.trusts(info) {
		return fmt.Errorf("%s belongs to another account than %s, so it is not trusted", path, f.path)
	}
	data, err := text.ReadFile(path)
	if err != nil {
		return err
	}
	lines, err := conf.Parse(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, line := range lines {
		where := fmt.Sprintf("%s line %d", path, line.Number)
		flag := settingNamed(line.Name, flags)
		if flag == nil || line.Err == nil && !belongsInLocalFile(flag.Name, line.Words[0]) {
			return fmt.Errorf("%s: this file takes only local-users, and a node's \"backup-key-file none\"; other settings belong in %s", where, f.path)
		}
		f.add(flag, where+": "+line.Name, line)
	}
	return nil
}

// trusts reports whether a local file belongs to root, to this process or to the owner of f. In a directory such as /tmp,
// any account could have put it beside f.
func (f settingsFile) trusts(local fs.FileInfo) bool {
	owners := []int{0, os.Geteuid()}
	if info, err := os.Stat(f.path); err == nil {
		owners = append(owners, ownerOf(info))
	}
	return slices.Contains(owners, ownerOf(local))
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
