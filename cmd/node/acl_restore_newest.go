package main

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// revokedLogins is what the newest state among the backups knows about revocations.
type revokedLogins struct {
	users   *fsm.Users
	removed fsm.RemovedPasswords
}

// laterRevocations returns the revocations as of the newest backup and its archive if the restore goes to an earlier
// point, and otherwise none. It loads that state, so it must return before the restore loads its own.
func (s *settings) laterRevocations(ctx context.Context, log *slog.Logger) revokedLogins {
	none := revokedLogins{users: new(fsm.Users)}
	folder, namesOne := s.RestoreFrom, backups.NamesOne(s.RestoreFrom)
	if namesOne {
		folder, _ = path.Split(folder)
	} else if s.RestoreUntil == "" {
		return none
	}
	newest, err := backups.NewRestore(cmp.Or(folder, "."), backups.Point{}, s.Access(), nil)
	for err == nil {
		var state *backups.State
		state, err = newest.Read(ctx)
		if err == nil {
			return revokedLogins{state.Machine.Users(), state.Machine.RemovedPasswords()}
		}
		// A single file may be all that the node can read, whereas any other restore needs the same access.
		if !namesOne && !backups.IsFinal(err) && ctxtime.Sleep(ctx, time.Second) {
			log.Error("restore failed; retrying", "error", err)
			err = nil
		}
	}
	log.Info("no later backup tells which passwords were removed after the restored point", "reason", err)
	return none
}

// applyTo returns a restored state's users and removed passwords, with these revocations added.
func (l revokedLogins) applyTo(m *fsm.Machine) (*fsm.Users, fsm.RemovedPasswords, error) {
	var lines []string
	for _, user := range m.Users().All() {
		kept := *user
		if later := l.users.Get(user.Name); later != nil && !later.Enabled {
			kept.Enabled = false
		}
		lines = append(lines, kept.String())
	}
	users, err := fsm.ParseUsers(lines)
	return users, m.RemovedPasswords().With(l.removed, l.users), err
}
