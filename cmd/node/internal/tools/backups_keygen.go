package tools

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/precheck"
	"holdfast/internal/atomicfile"
)

// backupsKeygen is "holdfast backups keygen", which writes a file for backup-key-file.
type backupsKeygen struct {
	File string `arg:"" help:"Create this file. One in /etc/holdfast is readable by the service, and any other only by you."`
}

func (k *backupsKeygen) Run() error {
	path, err := filepath.Abs(k.File)
	if err != nil {
		return err
	}
	key, err := backups.NewKey()
	if err != nil {
		return err
	}
	err = createKeyFile(path, key)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists and was not changed, because backups may need its key", path)
	}
	if err != nil {
		return err
	}
	fmt.Printf("Wrote a backup key to %s.\n", path)
	fmt.Println("Give every node this same file as its backup-key-file, readable by the node's user.")
	fmt.Println("Keep a copy outside the cluster: no backup can be restored without it.")
	return nil
}

// createKeyFile durably creates a file that does not exist yet, and leaves none behind if that fails.
func createKeyFile(path, key string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, key)
	err = cmp.Or(err, precheck.ServiceOf(path).LetRead(f), f.Sync(), f.Close(), atomicfile.SyncDir(filepath.Dir(path)))
	if err != nil {
		os.Remove(path)
	}
	return err
}
