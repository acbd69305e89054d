package setup

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/cli"
)

var (
	// plainPath needs no quotes in a unit of systemd.
	plainPath = regexp.MustCompile(`^/[\w./+-]+$`)

	// unfitPath is hidden from the service by its unit, or is lost with the node's data.
	unfitPath = regexp.MustCompile(`^/(home|root|tmp|var/tmp|var/lib/holdfast)(/|$)`)
)

// setBackups takes the flags for backups, which replace those of an earlier run as a whole.
func (p *plan) setBackups(to string, access cli.BackupAccess, v *vault) error {
	settings := s3Settings(access)
	switch {
	case !store.IsS3(to) && len(settings) > 0:
		return errors.New("the flags for S3 need --backup-to s3://BUCKET/PREFIX")
	case to == "" && access.BackupKeyFile != "":
		return errors.New("--backup-key-file needs --backup-to")
	case to == "":
		return nil
	}
	if err := checkDestination(to, access); err != nil {
		return err
	}
	if err := v.adopt(backupKeyFile, access.BackupKeyFile); err != nil {
		return fmt.Errorf("--backup-key-file: %w", err)
	}
	if err := v.copyIn(s3KeysFile, access.BackupS3KeysFile); err != nil {
		return fmt.Errorf("--backup-s3-keys-file: %w", err)
	}
	settings["backup-to"] = to
	settings["backup-log-every"] = "10s"
	settings["backup-key-file"] = path.Join(etc, backupKeyFile)
	p.Backups = settings
	return nil
}

// s3Settings returns those that differ from a node's defaults.
func s3Settings(access cli.BackupAccess) map[string]string {
	settings := map[string]string{"backup-s3-endpoint": access.BackupS3Endpoint, "backup-s3-region": access.BackupS3Region}
	if access.BackupS3Addressing != "auto" {
		settings["backup-s3-addressing"] = access.BackupS3Addressing
	}
	if access.BackupS3IAM {
		settings["backup-s3-iam"] = "yes"
	}
	if access.BackupS3KeysFile != "" {
		settings["backup-s3-keys-file"] = path.Join(etc, s3KeysFile)
	}
	maps.DeleteFunc(settings, func(_, value string) bool { return value == "" })
	return settings
}

// checkDestination refuses what a node would, without touching the destination.
func checkDestination(to string, access cli.BackupAccess) error {
	switch {
	case store.IsS3(to) && access.BackupS3KeysFile == "" && !access.BackupS3IAM:
		// The variables of this shell are probably the operator's own keys, which do not belong on the nodes.
		return errors.New("a bucket needs --backup-s3-keys-file, with the lines AWS_ACCESS_KEY_ID=... and " +
			"AWS_SECRET_ACCESS_KEY=... for the nodes, or --backup-s3-iam")
	case store.IsS3(to):
	case !plainPath.MatchString(path.Clean(to)):
		return errors.New("--backup-to: want s3://BUCKET/PREFIX, or an absolute path of letters, digits and ._+- that all nodes share")
	case unfitPath.MatchString(path.Clean(to)):
		return errors.New("--backup-to: the service can keep no backups in a home, temporary or data directory; " +
			"name a mount that all nodes share")
	}
	_, err := backups.NewSchedule(backups.Config{To: to, Every: time.Hour, Keep: 1, Access: access.Access()}, nil)
	return err
}

// BackupDir returns the destination if it is a directory.
func (p *plan) BackupDir() string {
	to := p.Backups["backup-to"]
	if to == "" || store.IsS3(to) {
		return ""
	}
	return path.Clean(to)
}
