package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// damageError says that files were read and are corrupt, or are missing. An operating system error is never a
// damageError: the files may be intact, so nothing may be removed or replaced because of it.
type damageError struct{ what string }

func errDamaged(format string, args ...any) error { return damageError{fmt.Sprintf(format, args...)} }

func isDamage(err error) bool { return errors.As(err, new(damageError)) }

// damageAdvice is the remedy that ends every damageError. It makes the operator check for a majority first, because
// this package cannot know whether another node has the data. It warns against older copies of files, with which the
// node would forget votes it has granted and entries it has acknowledged.
const damageAdvice = `. Keep the directory. First check that a majority of the nodes is ready without this one; ` +
	`only then move the directory aside and start the node, which copies the data from them. ` +
	`Without such a majority, run "holdfast recover" on an intact node or import a backup. Do not put back an older copy of a file`

func (e damageError) Error() string { return e.what + damageAdvice }

// withoutAdvice returns the text of an error without damageAdvice, for callers to whom that remedy does not apply.
func withoutAdvice(err error) string { return strings.ReplaceAll(err.Error(), damageAdvice, "") }

// missingIsDamage takes the error from reading a file that has to exist, and turns "does not exist" into a damageError.
// It returns other errors unchanged.
func missingIsDamage(path string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errDamaged("%s is missing", path)
	}
	return err
}

// explainPermission adds the remedy to a permission error. The usual cause is a node that was once
// run as root.
func explainPermission(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: the node runs as user %d, which needs read and write access to everything in %s; check owners and modes",
			err, os.Geteuid(), dir)
	}
	return err
}

// exists reports whether there is a file or directory at path. If it returns an error, the answer is unknown.
func exists(disk FS, path string) (bool, error) {
	_, err := disk.Size(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
