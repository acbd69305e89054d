package harness

import (
	"io/fs"
	"os"
	"path"
	"slices"
)

// CopySource copies the source, with changes that are not committed, into an empty directory. It needs no git.
func CopySource(dir string) error {
	return os.CopyFS(dir, sourceFS{os.DirFS(Root()).(fs.ReadLinkFS)})
}

// sourceFS hides the history and the directories that .gitignore names.
type sourceFS struct{ fs.ReadLinkFS }

func (s sourceFS) ReadDir(dir string) ([]fs.DirEntry, error) {
	hidden := []string{".git", "bin", "data", "dist", "holdfast-data"}
	entries, err := fs.ReadDir(s.ReadLinkFS, dir)
	return slices.DeleteFunc(entries, func(entry fs.DirEntry) bool {
		return entry.Name() == "node_modules" || slices.Contains(hidden, path.Join(dir, entry.Name()))
	}), err
}
