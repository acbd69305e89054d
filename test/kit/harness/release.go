package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// The commits of the releases, by the data format that they write: see docs/internals/formats.md.
const (
	Format1Release = "56774996ab42bbeee4b5e59b625c050ac8220732"
	Format2Release = "e7a781f4c2a9cef346de9b7b9d2a737db767bce7"
	Format3Release = "f79ce91c8b5fd6c052777ecffdc55f33a7a7dfc8"
	Format4Release = "f8d75051149c53357c4f2a0a2da1e86524824400"
	Format5Release = "b01ad56a1771a96cec35ef36b2d533f3ae4f53eb"
	Format6Release = "62670d8e4211718c66fff850618cf8c8a3f1d72a"
	Format7Release = "7b68bbebb28d2996c99ffcdb9772c85d724f1bd5"
	Format8Release = "bc590e1235ad810bbe9d9a3be70b91e477248d56"
)

// ErrNoHistory means that this copy of the source lacks a release's commit, as an archive or a shallow clone does.
var ErrNoHistory = errors.New("the git history lacks the release (in a shallow clone: git fetch --unshallow)")

// BuildRelease returns the path of a release's binary. It builds the binary from the repository's
// history once, and keeps it in the user's cache directory. Call it before any deadline runs: with a
// cold build cache it takes minutes.
func BuildRelease(commit string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	cache = filepath.Join(cache, "holdfast-releases")
	binary := filepath.Join(cache, "holdfast-"+commit)
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(cache, "source-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	if err := UnpackRelease(commit, source); err != nil {
		return "", err
	}
	built := filepath.Join(source, "holdfast.built")
	if err := build(source, built); err != nil {
		return "", fmt.Errorf("release %.7s: %w", commit, err)
	}
	return binary, os.Rename(built, binary) // atomic, as several test binaries may build at once
}

// UnpackRelease writes the source of a release into a directory that exists.
func UnpackRelease(commit, dir string) error {
	git := func(args ...string) error {
		// Root runs the long parts, in a clone that another user may own.
		_, err := run(exec.Command("git", append([]string{"-c", "safe.directory=" + Root(), "-C", Root()}, args...)...))
		return err
	}
	if err := git("cat-file", "-e", commit); err != nil {
		return fmt.Errorf("%w: %w", ErrNoHistory, err)
	}
	archive := filepath.Join(dir, "source.tar")
	defer os.Remove(archive)
	if err := git("archive", "-o", archive, commit); err != nil {
		return err
	}
	_, err := run(exec.Command("tar", "-xf", archive, "-C", dir))
	return err
}
