package main

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"slices"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// revocations is what a state that is later than the restored one knows about revoked logins and sessions.
type revocations struct {
	series   string // see backups.SeriesOf
	users    *fsm.Users
	removed  fsm.RemovedPasswords
	sessions fsm.Revokes
}

// laterRevocations returns the revocations as of the newest backup and its archive, where the restore reads, in
// backup-to and in its predecessors, unless that is the very state to restore. It loads those states, so it must return
// before the restore loads its own.
func (s *settings) laterRevocations(ctx context.Context, log *slog.Logger) (all []revocations) {
	folder, namesOne := s.RestoreFrom, backups.NamesOne(s.RestoreFrom)
	if namesOne {
		folder, _ = path.Split(folder)
	}
	folder = cmp.Or(folder, ".")
	read := func(location string, retries bool) {
		later, err := s.readRevocations(ctx, location, retries, log)
		if err != nil {
			log.Info("no later backup there tells what was revoked after the restored point", "location", location, "reason", err)
			return
		}
		all = append(all, later)
	}
	isDestination := s.BackupTo != "" && store.Canonical(s.BackupTo) == store.Canonical(folder)
	if namesOne || s.RestoreUntil != "" {
		read(folder, !namesOne || isDestination) // a single file may be all that the node can read there
	}
	for to := s.BackupTo; to != ""; to = backups.Predecessor(to) {
		if store.Canonical(to) != store.Canonical(folder) {
			read(to, true)
		}
	}
	return all
}

func (s *settings) readRevocations(ctx context.Context, location string, retries bool, log *slog.Logger) (revocations, error) {
	newest, err := backups.NewRestore(location, backups.Point{}, s.Access(), nil)
	if err != nil {
		return revocations{}, err
	}
	for {
		state, err := newest.Read(ctx)
		if err == nil {
			m := state.Machine
			return revocations{backups.SeriesOf(m), m.Users(), m.RemovedPasswords(), m.Revokes()}, nil
		}
		if !retries || backups.IsFinal(err) || !ctxtime.Sleep(ctx, time.Second) {
			return revocations{}, err
		}
		log.Error("restore failed; retrying", "error", err)
	}
}

// applyRevocations ends the sessions of a restored state that were revoked later. It returns the state's users and removed
// passwords, with the later revocations added.
func applyRevocations(m *fsm.Machine, all []revocations, log *slog.Logger) (*fsm.Users, fsm.RemovedPasswords, error) {
	all = slices.DeleteFunc(all, func(later revocations) bool { return later.series != backups.SeriesOf(m) })
	removed := m.RemovedPasswords()
	for _, later := range all {
		removed = removed.With(later.removed, later.users)
		if ended := m.RepeatRevokes(later.sessions.WithoutMistake(m)); ended > 0 {
			log.Info("sessions that were revoked after the restored point stay ended", "sessions", ended)
		}
	}
	var lines []string
	for _, user := range m.Users().All() {
		kept := *user
		kept.Enabled = user.Enabled && !slices.ContainsFunc(all, func(later revocations) bool {
			then := later.users.Get(user.Name)
			return then != nil && !then.Enabled
		})
		lines = append(lines, kept.String())
	}
	users, err := fsm.ParseUsers(lines)
	return users, removed, err
}
