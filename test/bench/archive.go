package main

import (
	"os"
	"path/filepath"

	"filippo.io/age"
)

// archiveFlags make a cluster archive its log, encrypted, to a directory. The interval is the shortest, so that the work falls
// into the run that has caused it.
func archiveFlags(dir string) ([]string, error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	key := filepath.Join(dir, "age.key")
	flags := []string{"--backup-to", filepath.Join(dir, "backups"), "--backup-key-file", key, "--backup-log-every", "1s"}
	return flags, os.WriteFile(key, []byte(identity.String()), 0o600)
}
