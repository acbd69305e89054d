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
		users, err := fsm.ParseUsers(r.lines())
		m.ReplaceUsers(users)
		return m, err
	}
}

// restoredUsers are the ACL users with which a restored cluster begins.
type restoredUsers struct {
	users []*fsm.User

	// The names of the backup's users that the settings define differently, that only the backup has and that are
	// disabled for that reason, and that the settings say nothing about.
	replaced, disabled, unchecked []string

	// The names of the users that are off in the backup but not in the settings: those that stay off, and the
	// administrators that do not.
	stillOff, enabled []string
}

// restoreUsers combines a backup's users with those of the ACL file, which may be nil, and with requirepass.
func restoreUsers(inBackup, inFile *fsm.Users, requirepass string) (r restoredUsers) {
	if inFile == nil {
		inFile = new(fsm.Users)
	}
	hasFile := len(inFile.All()) > 0
	for _, user := range inFile.All() {
		r.addFromFile(*user, inBackup.Get(user.Name))
	}
	for _, user := range inBackup.All() {
		kept := *user
		switch {
		case inFile.Get(user.Name) != nil:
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
		r.users = append(r.users, &kept)
	}
	if !r.hasAdministrator(hasFile) {
		r.enableAdministrators(r.stillOff)
	}
	if !r.hasAdministrator(hasFile) && requirepass != "" && inFile.Get("default") == nil {
		r.enableAdministrators([]string{"default"})
	}
	return r
}

// addFromFile adds a user of the ACL file, whose entry in the backup may be nil. A user that the backup has off stays off,
// because the file may have missed that revocation. The exception is an administrator whose passwords are all new, as
// after a lock-out.
func (r *restoredUsers) addFromFile(user fsm.User, inBackup *fsm.User) {
	r.users = append(r.users, &user)
	if inBackup == nil {
		return
	}
	if user.Enabled && !inBackup.Enabled {
		isOld := func(hash string) bool { return slices.Contains(inBackup.Passwords, hash) }
		user.Enabled = isAdministrator(&user) && !user.NoPass && !slices.ContainsFunc(user.Passwords, isOld)
		if user.Enabled {
			r.enabled = append(r.enabled, user.Name)
		} else {
			r.stillOff = append(r.stillOff, user.Name)
		}
	}
	if user.String() != inBackup.String() {
		r.replaced = append(r.replaced, user.Name)
	}
}

// hasAdministrator reports whether an administrator can log in. With an ACL file, a password that only the backup has
// does not count, because a thief may have set it.
func (r *restoredUsers) hasAdministrator(hasFile bool) bool {
	isDefault := func(u *fsm.User) bool { return u.Name == "default" }
	works := func(u *fsm.User) bool {
		isUnknown := hasFile && !u.NoPass && slices.Contains(r.unchecked, u.Name)
		return u.Enabled && isAdministrator(u) && !isUnknown
	}
	return !slices.ContainsFunc(r.users, isDefault) || slices.ContainsFunc(r.users, works) // unless it is stored, default may do everything
}

// enableAdministrators enables those of the named users that are administrators.
func (r *restoredUsers) enableAdministrators(names []string) {
	for _, user := range r.users {
		if slices.Contains(names, user.Name) && isAdministrator(user) {
			user.Enabled = true
			r.enabled = append(r.enabled, user.Name)
		}
	}
	r.stillOff = slices.DeleteFunc(r.stillOff, func(name string) bool { return slices.Contains(r.enabled, name) })
}

// isAdministrator reports whether a user, once it is enabled, can log in and change ACL users.
func isAdministrator(u *fsm.User) bool {
	setUser := &fsm.Command{Container: "ACL", Name: "SETUSER", Flags: fsm.Admin, Group: "server"}
	setUser.Complete(false)
	return (u.NoPass || len(u.Passwords) > 0) && u.Check(setUser, [][]byte{[]byte("ACL"), []byte("SETUSER")}) == nil
}

// lines returns the users as in ACL LIST.
func (r *restoredUsers) lines() (lines []string) {
	for _, user := range r.users {
		lines = append(lines, user.String())
	}
	return lines
}

func (r *restoredUsers) log(log *slog.Logger) {
	if len(r.replaced) > 0 {
		log.Warn("the ACL file or requirepass differs from the backup, and replaces its ACL users", "users", r.replaced)
	}
	if len(r.disabled) > 0 {
		log.Warn("ACL users that only the backup has are disabled; ACL SETUSER NAME on enables one with its old password", "users", r.disabled)
	}
	if len(r.stillOff) > 0 {
		log.Warn("ACL users that are off in the backup stay off; write that into the ACL file, or ACL LOAD enables them", "users", r.stillOff)
	}
	if len(r.enabled) > 0 {
		log.Warn("administrators that are off in the backup are enabled, because their passwords are new or no other one could log in", "users", r.enabled)
	}
	if len(r.unchecked) > 0 {
		log.Warn("no ACL file defines these ACL users, so passwords that were revoked since the backup are valid again", "users", r.unchecked)
	}
}
