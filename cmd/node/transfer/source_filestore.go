package transfer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/resp/text"
)

// fileStore is the Source for a folder of session-file-store. Each session is a file named after the session id. The
// file holds the session as JSON, with the time of its last use in the field __lastAccess.
type fileStore struct {
	dir, extension string
	ttl            time.Duration
	names          []string
	next           int
	others         []string // names of the folder's entries that are not read as sessions
}

// OpenFileStore returns a Source for the sessions in a folder of session-file-store, whose file names end in extension.
// Sessions whose cookie has no expiry date expire ttl after their last use. A folder that has entries but no session
// file is an error.
func OpenFileStore(dir, extension string, ttl time.Duration) (Source, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	f := &fileStore{dir: dir, extension: strings.TrimPrefix(extension, "*"), ttl: ttl}
	for _, entry := range entries {
		switch name := entry.Name(); {
		case isFinderFile(name), name == ".gitkeep", name == ".gitignore", name == "lost+found":
		case entry.IsDir():
			f.others = append(f.others, name+"/")
		case strings.HasSuffix(name, f.extension):
			f.names = append(f.names, name)
		case !strings.HasSuffix(strings.TrimRight(name, "0123456789"), f.extension+"."):
			// Report unrelated files, but not the temporary files (NAME.EXTENSION.DIGITS) that the store has yet to
			// rename.
			f.others = append(f.others, name)
		}
	}
	if f.names == nil && f.others != nil {
		return nil, fmt.Errorf("%s: %w", dir, f.misplaced())
	}
	// session-file-store appends its extension option verbatim, with or without a dot. No session id ends in a dot, so
	// if every name has a dot before the extension, that dot belongs to the extension.
	lacksDot := func(name string) bool { return !strings.HasSuffix(name, "."+f.extension) }
	if f.names != nil && !slices.ContainsFunc(f.names, lacksDot) {
		f.extension = "." + f.extension
	}
	return f, nil
}

// misplaced returns the error for a folder without session files. It names subfolders that have some, or else the
// entries that were found.
func (f *fileStore) misplaced() error {
	var dirs []string
	for _, file := range below(f.dir, "*") {
		if dir := path.Dir(file); dir != "." && strings.HasSuffix(file, f.extension) {
			dirs = append(dirs, dir+"/")
		}
	}
	if dirs != nil {
		return fmt.Errorf("no *%s here; there are some in %s", f.extension, someFiles(slices.Compact(dirs)))
	}
	return fmt.Errorf("no name ends in %s (see --extension) among its entries: %s", f.extension, someFiles(f.others))
}

func (f *fileStore) notes() []string {
	switch {
	case f.names == nil:
		return []string{fmt.Sprintf("no session found in %s: check the store's path option", f.dir)}
	case f.others != nil:
		return []string{fmt.Sprintf("not read, because they are not files that end in %s (--extension): %s", f.extension, someFiles(f.others))}
	}
	return nil
}

func (f *fileStore) Progress() (done, total int64) { return int64(f.next), int64(len(f.names)) }

func (f *fileStore) Close() error { return nil }

func (f *fileStore) Next() (Item, error) {
	for f.next < len(f.names) {
		name := f.names[f.next]
		f.next++
		saved, err := readSessionFile(filepath.Join(f.dir, name))
		if errors.Is(err, os.ErrNotExist) {
			continue // the session has ended since the folder was listed
		}
		if inPath, ok := errors.AsType[*fs.PathError](err); ok {
			err = inPath.Err // the path has the session id
		}
		if err != nil {
			return Item{}, skipKey(name, Unreadable, err)
		}
		return f.read(name, saved)
	}
	return Item{}, io.EOF
}

// readSessionFile returns the text of a file as UTF-8.
func readSessionFile(name string) ([]byte, error) {
	switch info, err := os.Stat(name); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case info.Size() > maxSession:
		return nil, errLongSession
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	decoded, err := text.Decode(data)
	return []byte(decoded), err
}

func (f *fileStore) read(name string, saved []byte) (Item, error) {
	s, err := readSession(name, saved)
	if err != nil {
		return Item{}, err
	}
	used := s.take("__lastAccess")
	deadline, named, err := s.expires()
	if err == nil && !named {
		var at int64
		if json.Unmarshal(used, &at) != nil || at < 1 {
			err = errors.New("no time of its last use")
		}
		deadline = at + f.ttl.Milliseconds()
	}
	if err != nil {
		return Item{}, skipKey(name, Unreadable, err)
	}
	return Item{Key: []byte(strings.TrimSuffix(name, f.extension)), Value: s.encode(), Deadline: deadline}, nil
}
