package harness

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// The commits of the releases, by the data format that they write: see docs/reference/formats.md.
const (
	Format1Release = "56774996ab42bbeee4b5e59b625c050ac8220732"
	Format2Release = "e7a781f4c2a9cef346de9b7b9d2a737db767bce7"
	Format3Release = "f79ce91c8b5fd6c052777ecffdc55f33a7a7dfc8"
)

// BuildRelease returns the path of a release's binary. It builds the binary from the repository's
// history once, and keeps it in the user's cache directory. Call it from TestMain: with a cold build
// cache it takes minutes.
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
	archive := filepath.Join(source, "source.tar")
	if out, err := exec.Command("git", "-C", Root(), "archive", "-o", archive, commit).CombinedOutput(); err != nil {
		return "", fmt.Errorf("the git history must include release %.7s (in a shallow clone: git fetch --unshallow): %w: %s", commit, err, bytes.TrimSpace(out))
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("unpack release %.7s: %w: %s", commit, err, out)
	}
	built := filepath.Join(source, "holdfast.built")
	if err := buildIn(source, built, "./cmd/node"); err != nil {
		return "", fmt.Errorf("release %.7s: %w", commit, err)
	}
	return binary, os.Rename(built, binary) // atomic, as several test binaries may build at once
}
