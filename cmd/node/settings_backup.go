package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/cli"
	"holdfast/fsm"
)

// backupSettings are a node's flags for scheduled backups, and for the restore at a cluster's first start.
type backupSettings struct {
	BackupTo       string        `group:"Backups" help:"Have the leader write full backups and the archive of the log to this destination. Default: none." placeholder:"DIR|s3://BUCKET/PREFIX"`
	BackupEvery    time.Duration `group:"Backups" help:"Make one backup in each interval of this length." default:"1h"`
	BackupKeep     int           `group:"Backups" help:"Keep this many backups." default:"48"`
	BackupLogEvery time.Duration `group:"Backups" help:"Archive the log at this interval, so that any moment can be restored; 0 disables the archive." default:"10s"`
	cli.BackupAccess
	RestoreFrom     string `group:"Backups" help:"Start a new cluster from the latest backup here and its archive, or from this file." placeholder:"PATH|s3://BUCKET/PREFIX"`
	RestoreUntil    string `group:"Backups" help:"Stop the restore at this time (RFC 3339) or after this index. Default: the end." placeholder:"TIME|INDEX"`
	RestoreSessions string `group:"Backups" help:"With yes, a restore includes the sessions, also those that were logged out later. With no, it leaves all sessions out. Default: yes." enum:"yes,no" default:"yes" placeholder:"yes|no"`
}

// These constants repeat the default tags of backupSettings.BackupEvery and BackupKeep.
const (
	defaultBackupEvery = time.Hour
	defaultBackupKeep  = 48
)

var errNoBackupKey = errors.New(`backup-to needs backup-key-file, because whoever reads a backup can hijack its sessions. ` +
	`Run "holdfast backups keygen FILE" once, and give every node that file. For backups in plaintext, set backup-key-file to none`)

// lacksBackupKey reports whether backups are scheduled although nobody has decided on their encryption. A key is not
// generated silently, because one that nobody has saved is lost with the cluster.
func (s *backupSettings) lacksBackupKey() bool { return s.BackupTo != "" && s.BackupKeyFile == "" }

// backups validates the backup flags and returns the backup schedule, or nil without --backup-to. With --restore-from
// it also sets c.Seed, from which a new cluster loads its first state.
func (s *settings) backups(c *cluster.Config, log *slog.Logger) (*backups.Schedule, error) {
	until, err := backups.ParsePoint(s.RestoreUntil)
	switch {
	case err != nil:
		return nil, fmt.Errorf("restore-until: %w", err)
	case s.RestoreUntil != "" && s.RestoreFrom == "":
		return nil, errors.New("restore-until needs restore-from: without it a new cluster would start empty")
	case s.namesLogInterval() && s.BackupTo == "":
		return nil, errors.New("backup-log-every needs backup-to")
	case s.lacksBackupKey():
		return nil, errNoBackupKey
	}
	s.RestoreUntil = until.String() // normalize the spelling, because the nodes compare this setting as text
	c.SeedSettings = backups.NoRestore()
	c.SeedSettingsOf = func(m *fsm.Machine) map[string]string { return backups.SettingsOf(m) }
	if s.RestoreFrom != "" {
		restore, err := backups.NewRestore(s.RestoreFrom, until, s.Access(), log)
		if err != nil {
			return nil, fmt.Errorf("restore-from: %w", err)
		}
		sessions := s.RestoreSessions == "yes"
		c.Seed = func(ctx context.Context) (*fsm.Machine, error) { return restore.Seed(ctx, sessions) }
		c.SeedSettings = restore.Settings(sessions)
	}
	for _, ignored := range s.ignoredSettings() {
		log.Warn(ignored)
	}
	if s.RestoreFrom != "" && cli.HoldsMember(c.Dir) {
		log.Warn("restore-from is ignored, since this node has data: a restore needs empty directories on all nodes", "dir", c.Dir)
	}
	if s.BackupTo == "" {
		return nil, nil
	}
	if !store.IsS3(s.BackupTo) && isInside(s.BackupTo, c.Dir) {
		log.Warn("backup-to lies in the data directory, so the backups would be lost with it, and a restore needs it empty", "dir", c.Dir)
	}
	config := backups.Config{To: s.BackupTo, Every: s.BackupEvery, Keep: s.BackupKeep, LogEvery: s.BackupLogEvery, Access: s.Access()}
	if s.RestoreFrom != "" && !s.restoresNewest() {
		config.Restore = c.SeedSettings
	}
	schedule, err := backups.NewSchedule(config, log)
	if err == nil && !s.restoresNewest() {
		c.Objection = s.objectToFirstStart(schedule, log)
	}
	return schedule, err
}

// namesLogInterval reports whether the operator has asked for an archive, which backup-to otherwise implies.
func (s *settings) namesLogInterval() bool {
	return s.BackupLogEvery != 0 && slices.Contains(s.given, "backup-log-every")
}

// restoresNewest reports whether a new cluster would restore all that backup-to has. Operators leave such settings in
// place, so that the cluster restores itself if all disks are lost.
func (s *backupSettings) restoresNewest() bool {
	isDestination := s.BackupTo != "" && s.RestoreFrom != "" && store.Canonical(s.RestoreFrom) == store.Canonical(s.BackupTo)
	return isDestination && s.RestoreUntil == "" && s.RestoreSessions == "yes"
}

func isInside(path, dir string) bool {
	path, _ = filepath.Abs(path)
	dir, _ = filepath.Abs(dir)
	below, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(below)
}

// ignoredSettings returns a warning for each backup flag that has no effect because the flag that it depends on is
// unset. These are not errors, because release 0.1.0 starts with such settings.
func (s *backupSettings) ignoredSettings() (sentences []string) {
	note := func(isSet bool, name, lacking string) {
		if isSet {
			sentences = append(sentences, name+" is ignored without "+lacking)
		}
	}
	if s.BackupTo == "" {
		note(s.BackupEvery != defaultBackupEvery, "backup-every", "backup-to")
		note(s.BackupKeep != defaultBackupKeep, "backup-keep", "backup-to")
	}
	if s.BackupTo == "" && s.RestoreFrom == "" {
		note(s.KeyFile() != "", "backup-key-file", "backup-to or restore-from")
	}
	if s.RestoreFrom == "" {
		note(s.RestoreSessions == "no", "restore-sessions", "restore-from")
	}
	if !store.IsS3(s.BackupTo) && !store.IsS3(s.RestoreFrom) {
		const bucket = "an s3:// location"
		note(s.BackupS3Addressing != "auto", "backup-s3-addressing", bucket)
		note(s.BackupS3Endpoint != "", "backup-s3-endpoint", bucket)
		note(s.BackupS3IAM, "backup-s3-iam", bucket)
		note(s.BackupS3KeysFile != "", "backup-s3-keys-file", bucket)
		note(s.BackupS3Region != "", "backup-s3-region", bucket)
		note(s.BackupS3SSE != "no", "backup-s3-sse", bucket)
		note(s.BackupS3SSEKMSKeyID != "", "backup-s3-sse-kms-key-id", bucket)
	}
	return sentences
}

// ignoredRestore returns a warning if the cluster did not begin with the restore that the flags describe.
func (s *backupSettings) ignoredRestore(node *cluster.Node) []string {
	from := store.Canonical(s.RestoreFrom)
	standsReady := s.BackupTo != "" && from == store.Canonical(s.BackupTo) && s.RestoreUntil == ""
	if s.RestoreFrom == "" || standsReady || node.Ready() != nil {
		return nil
	}
	began := backups.SettingsOf(node)
	switch {
	case began == nil && s.RestoreUntil == "":
		// No warning: the cluster has no record of a restore, but release 0.1.0, which keeps none, may have restored
		// it.
	case began["restore-from"] != from || began["restore-until"] != s.RestoreUntil:
		return []string{"restore-from is ignored, since the cluster did not begin with that restore: one needs empty directories on all nodes"}
	case began["restore-sessions"] != s.RestoreSessions:
		return []string{"restore-sessions is ignored, since the cluster began with a restore that had " + began["restore-sessions"] +
			": another one needs empty directories on all nodes"}
	}
	return nil
}
