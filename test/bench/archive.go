package main

import (
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
)

const archiveInterval = time.Second

// archiveFlags make a cluster archive its log, encrypted, to a directory. The interval is the shortest, so that the work falls
// into the run that has caused it.
func archiveFlags(dir string) ([]string, error) {
	//lint:ignore SA1019 holdfast init makes this kind of key.
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	key := filepath.Join(dir, "age.key")
	flags := []string{"--backup-to", filepath.Join(dir, "backups"), "--backup-key-file", key, "--backup-log-every", archiveInterval.String()}
	return flags, os.WriteFile(key, []byte(identity.String()), 0o600)
}

// archivedBytes waits for the next upload, and returns the size of the log that archiveFlags(dir) have had archived.
func archivedBytes(dir string) (bytes float64, err error) {
	time.Sleep(2 * archiveInterval)
	segments, err := os.ReadDir(filepath.Join(dir, "backups", "log"))
	if err != nil {
		return 0, err
	}
	for _, segment := range segments {
		info, err := segment.Info()
		if err != nil {
			return 0, err
		}
		bytes += float64(info.Size())
	}
	return bytes, nil
}
