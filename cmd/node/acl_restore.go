package main

import (
	"context"
	"log/slog"
	"slices"

	"holdfast/cluster"
	"holdfast/fsm"
)

// restoreWithOwnUsers makes a restore take its logins from the node's settings, because a backup has the passwords and
// ACL users that were revoked after it. They are replaced in the restored state itself, so the new cluster never
// accepts them, and all nodes get the same users from the one that restores. Agents' tickets are in no backup.
func (s *settings) restoreWithOwnUsers(c *cluster.Config, log *slog.Logger) {
	restore, inFile := c.Seed, c.FirstUsers
	if restore == nil {
		return
	}
	c.Seed = func(ctx context.Context) (*fsm.Machine, error) {
		m, err := restore(ctx)
		if err != nil {
			return nil, err
		}
		r := restoreUsers(m.Users(), inFile, s.Requirepass)
		r.log(log)
		users, err := fsm.ParseUsers(r.lines)
		m.ReplaceUsers(users)
		return m, err
	}
}

// restoredUsers are the ACL users with which a restored cluster begins.
type restoredUsers struct {
	lines []string // as in ACL LIST

	// The names of the backup's users that the settings define differently, that only the backup has and that are
	// disabled for that reason, and that the settings say nothing about.
	replaced, disabled, unchecked []string
}

// restoreUsers combines a backup's users with those of the ACL file, which may be nil, and with requirepass.
func restoreUsers(inBackup, inFile *fsm.Users, requirepass string) (r restoredUsers) {
	if inFile == nil {
		inFile = new(fsm.Users)
	}
	hasFile := len(inFile.All()) > 0
	for _, user := range inFile.All() {
		r.lines = append(r.lines, user.String())
	}
	for _, user := range inBackup.All() {
		kept := *user
		switch own := inFile.Get(user.Name); {
		case own != nil:
			if own.String() != user.String() {
				r.replaced = append(r.replaced, user.Name)
			}
			continue
		case user.Name == "default" && requirepass != "":
			kept.NoPass, kept.Passwords = false, []string{fsm.PasswordHash(requirepass)}
			if !slices.Equal(kept.Passwords, user.Passwords) {
				r.replaced = append(r.replaced, user.Name)
			}
		case !user.Enabled:
		case user.Name == "default", !hasFile: // without its stored password, default would need none
			r.unchecked = append(r.unchecked, user.Name)
		default:
			kept.Enabled = false
			r.disabled = append(r.disabled, user.Name)
		}
		r.lines = append(r.lines, kept.String())
	}
	return r
}

func (r restoredUsers) log(log *slog.Logger) {
	if len(r.replaced) > 0 {
		log.Warn("the ACL file or requirepass differs from the backup, and replaces its ACL users", "users", r.replaced)
	}
	if len(r.disabled) > 0 {
		log.Warn("ACL users that only the backup has are disabled; ACL SETUSER NAME on enables one with its old password", "users", r.disabled)
	}
	if len(r.unchecked) > 0 {
		log.Warn("no ACL file defines these ACL users, so passwords that were revoked since the backup are valid again", "users", r.unchecked)
	}
}
