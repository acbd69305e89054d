package main

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/retry"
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
		later := s.laterRevocations(ctx, log)
		m, err := restore(ctx)
		if err != nil {
			return nil, err
		}
		inBackup, removed, err := applyRevocations(m, later, log)
		if err != nil {
			return nil, err
		}
		r := restoreUsers(inBackup, inFile, s.Requirepass, removed)
		if err := r.check(); err != nil {
			return nil, retry.Final(err)
		}
		r.log(log)
		users, err := fsm.ParseUsers(r.lines())
		if err != nil {
			return nil, err
		}
		m.ReplaceUsers(users, removed)
		return m, nil
	}
}

// restoredUsers are the ACL users with which a restored cluster begins.
type restoredUsers struct {
	users []*fsm.User

	// The names of the backup's users that the settings define differently, and of those that only the backup has and
	// that are disabled for that reason.
	replaced, disabled []string

	// The names of the users to which the settings give a password that the cluster had removed.
	outdated []string

	// The names of the users that are off in the backup but not in the settings: those that stay off, and the
	// administrators that do not.
	stillOff, enabled []string

	lostDefault bool // the user "default" had a password, and the settings give it no valid one
}

// restoreUsers combines a backup's users with those of the ACL file, which may be nil, and with requirepass. Only
// passwords that the settings have, and that are not among the removed ones, can log in afterwards.
func restoreUsers(inBackup, inFile *fsm.Users, requirepass string, removed fsm.RemovedPasswords) (r restoredUsers) {
	for _, user := range cmp.Or(inFile, new(fsm.Users)).All() {
		valid := withoutRemoved(*user, removed)
		isOutdated := !slices.Equal(valid.PasswordIDs(), user.PasswordIDs())
		if isOutdated {
			r.outdated = append(r.outdated, user.Name)
		}
		if !isOutdated || len(valid.Passwords) > 0 {
			r.addFromFile(valid, inBackup.Get(user.Name))
		}
	}
	fileHasDefault := r.has("default")
	if !fileHasDefault {
		r.addDefault(inBackup.Get("default"), requirepass, removed)
	}
	for _, user := range inBackup.All() {
		if r.has(user.Name) {
			continue
		}
		if user.Enabled {
			r.disabled = append(r.disabled, user.Name)
		}
		kept := withoutRemoved(*user, removed)
		kept.Enabled = false
		r.users = append(r.users, &kept)
	}
	if !r.hasAdministrator() {
		r.enableAdministrators(r.stillOff)
	}
	if !r.hasAdministrator() && requirepass != "" && !fileHasDefault {
		r.enableAdministrators([]string{"default"})
	}
	return r
}

func (r *restoredUsers) has(name string) bool {
	return slices.ContainsFunc(r.users, func(u *fsm.User) bool { return u.Name == name })
}

// withoutRemoved returns a user without its removed passwords, of which nopass may be one.
func withoutRemoved(user fsm.User, removed fsm.RemovedPasswords) fsm.User {
	isRemoved := func(hash string) bool { return removed.Has(fsm.PasswordID(user.Name, hash)) }
	user.NoPass = user.NoPass && !isRemoved(fsm.NoPassword)
	user.Passwords = slices.DeleteFunc(slices.Clone(user.Passwords), isRemoved)
	return user
}

// addDefault adds the user "default" with the rules that it has in the backup, which may be nil, and with requirepass as
// its only password. Without a valid requirepass it has none, and nobody can log in as it, unless it needed none before.
func (r *restoredUsers) addDefault(inBackup *fsm.User, requirepass string, removed fsm.RemovedPasswords) {
	user := *cmp.Or(inBackup, fsm.DefaultUser(fsm.NoPassword))
	hash := fsm.NoPassword
	if requirepass != "" {
		hash = fsm.PasswordHash(requirepass)
	}
	given := fsm.DefaultUser(hash)
	switch {
	case removed.Has(fsm.PasswordID(user.Name, hash)), given.NoPass && !user.NoPass:
		r.lostDefault = user.Enabled
		user.NoPass, user.Passwords = false, nil
	case inBackup == nil:
		return // the nodes store it when they start
	case !slices.Equal(given.Passwords, user.Passwords):
		r.replaced = append(r.replaced, user.Name)
		user.NoPass, user.Passwords = false, given.Passwords
	}
	r.users = append(r.users, &user)
}

var errNoAdministrator = errors.New("restore-from: no administrator could log in to the restored cluster, which accepts neither " +
	"passwords that only the backup has nor those that the cluster had removed. Set requirepass on all nodes to the last password " +
	"of the user default or to a new one, or give them an acl-file with an administrator")

// check returns an error if the restore has withheld logins, and nobody could enable them.
func (r *restoredUsers) check() error {
	if withholds := r.lostDefault || len(r.disabled)+len(r.outdated) > 0; withholds && !r.hasAdministrator() {
		return errNoAdministrator
	}
	return nil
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

// hasAdministrator reports whether an administrator can log in.
func (r *restoredUsers) hasAdministrator() bool {
	works := func(u *fsm.User) bool { return u.Enabled && isAdministrator(u) }
	return !r.has("default") || slices.ContainsFunc(r.users, works) // unless it is stored, default may do everything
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
	if len(r.outdated) > 0 {
		log.Warn("the ACL file has passwords that the cluster had removed, which are left out; correct the file", "users", r.outdated)
	}
	if r.lostDefault {
		log.Warn("nobody can log in as default, because requirepass is unset or had been removed; CONFIG SET requirepass sets a password")
	}
}
