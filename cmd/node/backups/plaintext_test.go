package backups

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cmd/node/backups/store"
)

// decrypt replaces a file by its plaintext, under its name without the given suffix.
func decrypt(t *testing.T, dir, path, suffix string, access Access) (renamed string) {
	t.Helper()
	directory, _ := store.Open(dir, store.S3{})
	var plain bytes.Buffer
	_, err := destination{directory, access.KeyFile}.read(t.Context(), strings.TrimPrefix(path, dir+"/"), func(r io.Reader) error {
		_, err := plain.ReadFrom(r)
		return err
	})
	renamed = strings.TrimSuffix(path, suffix)
	if err := errors.Join(err, os.Remove(path), os.WriteFile(renamed, plain.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return renamed
}

func lastFile(dir, pattern string) string {
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	return paths[len(paths)-1]
}

func readState(t *testing.T, from string, access Access) (*State, error) {
	restore, err := NewRestore(from, Point{}, access, nil)
	if err != nil {
		t.Fatal(err)
	}
	return restore.Read(t.Context())
}

func TestPlaintextWhereNoNodeWritesIt(t *testing.T) {
	for _, test := range []struct {
		pattern, suffix string
		want            error
	}{{"*.age", "", errPlaintext}, {"log/*.age", "", errPlaintext}, {"log/*.age", ".age", errPlainSegment}} {
		synctest.Test(t, func(t *testing.T) {
			access := keyFile(t, newKey())
			c, _, dir, stop := archiving(t, access)
			c.work(time.Minute)
			stop()
			decrypt(t, dir, lastFile(dir, test.pattern), test.suffix, access)
			if _, err := readState(t, dir, access); !errors.Is(err, test.want) || !IsFinal(err) {
				t.Errorf("%+v: got %v", test, err)
			}
		})
	}
}

func TestPlaintextBackupUnderAPlainName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		access := keyFile(t, newKey())
		c, _, dir, stop := archiving(t, access)
		c.work(time.Minute)
		time.Sleep(time.Hour)
		stop()
		plain := decrypt(t, dir, lastFile(dir, "*.age"), ".age", access)
		if _, err := readState(t, dir, access); !IsFinal(err) || !strings.Contains(err.Error(), "although the earlier") {
			t.Errorf("after an encrypted backup: got %v", err)
		}
		if state, err := readState(t, plain, access); err != nil || len(state.Warnings) != 1 {
			t.Errorf("by name: got %+v, %v", state, err)
		}
	})
}

func TestBackupsFromBeforeTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, stop := archiving(t, Access{})
		c.work(time.Minute)
		stop()
		for access, warnings := range map[Access]int{{}: 0, keyFile(t, newKey()): 1} {
			state, err := readState(t, dir, access)
			if err != nil || len(state.Warnings) != warnings || state.Entries == 0 {
				t.Errorf("got %+v, %v; want %d warnings", state, err, warnings)
			}
		}
	})
}
