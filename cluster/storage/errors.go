package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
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

// diskError is an error of the disk that holds the data directory dir, with which a node stops or refuses to start.
type diskError struct {
	dir   string
	cause error
}

func (e diskError) Unwrap() error { return e.cause }

func (e diskError) Error() string {
	if noRoom(e.cause) {
		return fmt.Sprintf("the disk of %s is full: %v. Free space without deleting anything in that directory, and start the node again", e.dir, e.cause)
	}
	return fmt.Sprintf("the disk of %s has failed: %v. Check the kernel's log, repair the disk, and start the node again", e.dir, e.cause)
}

// ExplainDisk names the disk of the data directory dir, and the remedy, in an error that comes from a full or failing
// disk. It returns other errors unchanged.
func ExplainDisk(dir string, err error) error {
	fromDisk := noRoom(err) || hasErrno(err, syscall.EIO, syscall.EROFS)
	if !fromDisk || errors.As(err, new(diskError)) {
		return err
	}
	return diskError{dir, err}
}

// noRoom reports whether an error means that a disk is full, or the user's quota is used up.
func noRoom(err error) bool { return hasErrno(err, syscall.ENOSPC, syscall.EDQUOT) }

// hasErrno reports whether an error comes from one of the given errors of the operating system. It goes by their texts,
// because Raft and Bolt pass on nothing else.
func hasErrno(err error, errnos ...syscall.Errno) bool {
	return err != nil && slices.ContainsFunc(errnos, func(errno syscall.Errno) bool { return strings.Contains(err.Error(), errno.Error()) })
}

// exists reports whether there is a file or directory at path. If it returns an error, the answer is unknown.
func exists(disk FS, path string) (bool, error) {
	_, err := disk.Size(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
