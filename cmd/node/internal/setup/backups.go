package setup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/flagvalue"
)

var (
	// plainPath matches an absolute path that needs no quotes in a systemd unit.
	plainPath = regexp.MustCompile(`^/[\w./+-]+$`)

	// unfitPath matches the directories that cannot hold backups, because the systemd unit hides them from the service,
	// or because they would be lost with the node's data.
	unfitPath = regexp.MustCompile(`^/(home|root|tmp|var/tmp|var/lib/holdfast)(/|$)`)
)

// backupSettings names the node settings that plan.Backups may contain.
var backupSettings = []string{"backup-to", "backup-log-every", "backup-key-file", "restore-from",
	"backup-s3-endpoint", "backup-s3-region", "backup-s3-addressing", "backup-s3-keys-file", "backup-s3-iam", "backup-s3-sse", "backup-s3-sse-kms-key-id"}

// setBackups updates the plan's backup settings from the flags that this run gives, and keeps the other settings. It
// copies the key files that the flags name into the vault v, which is the folder of secrets (private/).
func (p *plan) setBackups(c *Command, v *vault) error {
	hadKey := p.Backups["backup-key-file"] != ""
	namesS3 := false
	for name, value := range c.backupSettings() {
		p.setBackupSetting(name, value)
		namesS3 = namesS3 || isS3Setting(name) && value != ""
	}
	switch {
	case namesS3 && !p.usesS3():
		return errors.New("the flags for S3 need --backup-to s3://BUCKET/PREFIX")
	case p.Backups["backup-to"]+p.Backups["restore-from"] != "":
	case c.BackupKeyFile != "":
		return errors.New("--backup-key-file needs --backup-to")
	default:
		return nil
	}
	if err := p.checkBackups(c); err != nil {
		return err
	}
	if err := v.adoptBackupKey(c.BackupKeyFile, hadKey); err != nil {
		return fmt.Errorf("--backup-key-file: %w", err)
	}
	if err := v.copyIn(s3KeysFile, c.BackupS3KeysFile); err != nil {
		return fmt.Errorf("--backup-s3-keys-file: %w", err)
	}
	if p.Backups["backup-to"] != "" {
		p.Backups["backup-log-every"] = cmp.Or(p.Backups["backup-log-every"], "10s")
	}
	p.Backups["backup-key-file"] = path.Join(etc, backupKeyFile)
	return nil
}

// backupSettings returns, by name, the backup settings that this run's flags change. An empty value resets a setting to
// the node's default.
func (c *Command) backupSettings() map[string]string {
	settings := map[string]string{"restore-from": c.RestoreFrom, "backup-s3-endpoint": c.BackupS3Endpoint, "backup-s3-region": c.BackupS3Region,
		"backup-s3-addressing": strings.TrimPrefix(c.BackupS3Addressing, "auto"), "backup-s3-iam": "",
		"backup-s3-sse": strings.TrimPrefix(c.BackupS3SSE, "no"), "backup-s3-sse-kms-key-id": c.BackupS3SSEKMSKeyID}
	maps.DeleteFunc(settings, func(name, value string) bool { return value == "" && !slices.Contains(c.named, name) })
	if c.BackupTo != "" {
		settings["backup-to"] = c.BackupTo
	} else if slices.Contains(c.named, "backup-to") {
		settings["backup-to"], settings["backup-log-every"] = "", ""
	}
	if c.BackupS3IAM {
		settings["backup-s3-iam"] = "yes"
		settings["backup-s3-keys-file"] = "" // remove any keys file, which a node would prefer to IAM
	}
	if c.BackupS3KeysFile != "" {
		settings["backup-s3-keys-file"] = path.Join(etc, s3KeysFile)
	}
	return settings
}

func (p *plan) setBackupSetting(name, value string) {
	p.Backups[name] = value
	if value == "" {
		delete(p.Backups, name)
	}
}

func isS3Setting(name string) bool { return strings.HasPrefix(name, "backup-s3-") }

func (p *plan) usesS3() bool {
	return store.IsS3(p.Backups["backup-to"]) || store.IsS3(p.Backups["restore-from"])
}

// BackupSettings returns the backup settings for the nodes' files, without those that a node would ignore, such as S3
// settings when no location is in S3. The plan keeps the omitted settings, so that switching back to a bucket later
// does not fall back to AWS's endpoint.
func (p *plan) BackupSettings() map[string]string {
	if p.Backups["backup-to"]+p.Backups["restore-from"] == "" {
		return nil
	}
	settings := maps.Clone(p.Backups)
	maps.DeleteFunc(settings, func(name, _ string) bool { return isS3Setting(name) && !p.usesS3() })
	return settings
}

// checkBackups returns an error for backup settings that a node would refuse or could not use. It does not access the
// backup locations.
func (p *plan) checkBackups(c *Command) error {
	if p.usesS3() && p.Backups["backup-s3-keys-file"]+p.Backups["backup-s3-iam"] == "" {
		// Do not fall back on the AWS variables of this shell. They are probably the operator's own keys, which do not
		// belong on the nodes.
		return errors.New("a bucket needs --backup-s3-keys-file, with the lines AWS_ACCESS_KEY_ID=... and " +
			"AWS_SECRET_ACCESS_KEY=... for the nodes, or --backup-s3-iam")
	}
	access := backups.Access{KeyFile: c.BackupKeyFile, S3: store.S3{KeysFile: c.BackupS3KeysFile,
		Endpoint: p.Backups["backup-s3-endpoint"], Region: p.Backups["backup-s3-region"], Addressing: p.Backups["backup-s3-addressing"],
		SSE: p.Backups["backup-s3-sse"], KMSKeyID: p.Backups["backup-s3-sse-kms-key-id"]}}
	for _, name := range []string{"backup-to", "restore-from"} {
		location := p.Backups[name]
		switch {
		case location == "":
			continue
		case store.IsS3(location):
		case !plainPath.MatchString(path.Clean(location)):
			return fmt.Errorf("--%s: want s3://BUCKET/PREFIX, or an absolute path of letters, digits and ._+- that all nodes share", name)
		case unfitPath.MatchString(path.Clean(location)):
			return fmt.Errorf("--%s: the service can keep no backups in a home, temporary or data directory; name a mount that all nodes share", name)
		}
		if _, err := backups.NewSchedule(backups.Config{To: location, Every: time.Hour, Keep: 1, Access: access}, nil); err != nil {
			return err
		}
	}
	return nil
}

// s3Variable matches the names of the environment variables that a node needs to reach a bucket.
var s3Variable = regexp.MustCompile(`^(AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|REGION)|(HTTPS?|NO)_PROXY|SSL_CERT_(FILE|DIR))$`)

// s3Environment extracts the variables that a node needs from keys, the operator's S3 keys file, which may have
// unrelated secrets. leftOut counts the omitted variables. The result has only plain assignments, because systemd reads
// it too, and logs any other line in full.
func (p *plan) s3Environment(keys []byte) (lines []byte, leftOut int, err error) {
	variables, err := flagvalue.Variables(keys)
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		setting := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "HOLDFAST_"), "_", "-"))
		switch {
		case strings.HasPrefix(name, "HOLDFAST_BACKUP_") && variables[name] != p.Backups[setting]:
			return nil, 0, fmt.Errorf("the nodes would not get %s from this file; delete the line, and give %s as a flag or in their settings", name, setting)
		case s3Variable.MatchString(name):
			lines = fmt.Appendf(lines, "%s=%s\n", name, variables[name])
		case variables[name] != "" && !strings.HasPrefix(name, "#"):
			leftOut++
		}
	}
	if err == nil && (variables["AWS_ACCESS_KEY_ID"] == "" || variables["AWS_SECRET_ACCESS_KEY"] == "") {
		err = errors.New("want the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=... in it")
	}
	return lines, leftOut, err
}
