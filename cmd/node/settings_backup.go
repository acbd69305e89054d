package main

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"holdfast/cluster"
	"holdfast/cmd/node/internal/backups"
)

// backupSettings are a node's flags for scheduled backups, and for the restore at a cluster's first start.
type backupSettings struct {
	BackupTo         string        `group:"Backups" help:"Where the leader writes full backups. Default: none." placeholder:"DIR|s3://BUCKET/PREFIX"`
	BackupEvery      time.Duration `group:"Backups" help:"Interval between backups." default:"1h"`
	BackupKeep       int           `group:"Backups" help:"Number of backups kept." default:"48"`
	BackupKeyFile    string        `group:"Backups" help:"age identities; the first encrypts, all decrypt." placeholder:"FILE"`
	BackupS3Endpoint string        `group:"Backups" name:"backup-s3-endpoint" env:"HOLDFAST_BACKUP_S3_ENDPOINT" help:"S3 server. Default: AWS." placeholder:"https://HOST[:PORT]"`
	BackupS3Region   string        `group:"Backups" name:"backup-s3-region" env:"HOLDFAST_BACKUP_S3_REGION" help:"Default: AWS_REGION, or the bucket's." placeholder:"REGION"`
	BackupS3IAM      bool          `group:"Backups" name:"backup-s3-iam" env:"HOLDFAST_BACKUP_S3_IAM" help:"Get S3 credentials from STS or a metadata service."`
	RestoreFrom      string        `group:"Backups" help:"Start a new cluster from the latest backup here, or from this file." placeholder:"PATH|s3://BUCKET/PREFIX"`
	RestoreSessions  string        `group:"Backups" help:"Restore sessions, also those logged out since. Default: yes." enum:"yes,no" default:"yes" placeholder:"yes|no"`
}

// normalizeLocation reads a path, or a URL that package backups checks further. Logs show both, so it refuses credentials.
func normalizeLocation(flag *kong.Flag, value string) (string, error) {
	scheme, rest, isURL := strings.Cut(value, "://")
	switch {
	case otherSetting.MatchString(scheme), otherSetting.MatchString(rest), strings.ContainsAny(rest, "@?"):
		return "", fmt.Errorf("want %s, without credentials or other settings", flag.PlaceHolder)
	case isURL || value == "":
		return value, nil
	}
	return expandHome(value)
}

// backups gives a cluster's configuration its seed, and returns the schedule or nil.
func (s *backupSettings) backups(c *cluster.Config, log *slog.Logger) (*backups.Schedule, error) {
	access := backups.Access{KeyFile: s.BackupKeyFile, Endpoint: s.BackupS3Endpoint, Region: s.BackupS3Region, IAM: s.BackupS3IAM}
	if s.RestoreFrom != "" {
		restore, err := backups.NewRestore(s.RestoreFrom, s.RestoreSessions == "yes", access, log)
		if err != nil {
			return nil, err
		}
		c.Seed = restore.Load
	}
	if s.BackupTo == "" {
		return nil, nil
	}
	return backups.NewSchedule(backups.Config{To: s.BackupTo, Every: s.BackupEvery, Keep: s.BackupKeep, Access: access}, log)
}
