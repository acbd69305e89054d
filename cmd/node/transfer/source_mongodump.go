package transfer

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"holdfast/internal/timetext"
	"holdfast/resp/text"
)

// mongoDump is the Source for a dump of connect-mongo's collection, written by mongodump (BSON) or mongoexport (JSON).
// The documents have the form {_id, session, expires, ...}. The session is a JSON string, or a document if the store
// had the option stringify: false.
type mongoDump struct {
	*input
	documents  func() (bson.Raw, error) // returns the next document, with errors as in Source.Next
	collection string                   // collection that the user has asked for; "" for the default
	ttl        time.Duration

	read, undated int      // number of documents read, and number of sessions that had no expiry date and got the default TTL
	others        []string // names of the dump's other collections, which are not read
}

// OpenMongoDump calls OpenMongoCollection for the default collection.
func OpenMongoDump(name string, ttl time.Duration) (Source, error) {
	return OpenMongoCollection(name, "", ttl)
}

// OpenMongoCollection returns a Source for connect-mongo's sessions in a file, directory or archive of mongodump, or in
// a file of mongoexport; "-" is standard input. collection, given as NAME or DB.NAME, chooses among several
// collections. The default is the dump's only collection, or else "sessions". Sessions without an expiry date expire
// ttl after they are read.
func OpenMongoCollection(name, collection string, ttl time.Duration) (_ Source, err error) {
	m := &mongoDump{collection: collection, ttl: ttl}
	if isDir(name) {
		file, err := m.find(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		name = file
	}
	m.input, err = openInput(name, false)
	if err != nil {
		return nil, err
	}
	if err := m.recognize(); err != nil {
		m.Close()
		return nil, fmt.Errorf("%s: %w", m.name, err)
	}
	return m, nil
}

func isDir(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.IsDir()
}

// find returns the collection's file in a directory of mongodump, which has DB/NAME.bson or DB/NAME.bson.gz.
func (m *mongoDump) find(dir string) (string, error) {
	files := map[string]string{}
	for _, file := range below(dir, "*.bson", "*.bson.gz") {
		file = filepath.Join(dir, file)
		name := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(file), ".gz"), ".bson")
		name = filepath.Base(filepath.Dir(file)) + "." + name
		if files[name] != "" {
			return "", fmt.Errorf("%s is there twice: give %s or %s", name, files[name], file)
		}
		files[name] = file
	}
	if len(files) == 0 {
		if exports := below(dir, "*.json", "*.json.gz", "*.archive", "*.archive.gz"); exports != nil {
			return "", fmt.Errorf("no *.bson of mongodump here; to import a file, name it: %s", someFiles(exports))
		}
		return "", errors.New("no *.bson of mongodump here")
	}
	chosen, err := m.choose(slices.Sorted(maps.Keys(files)))
	return files[chosen], err
}

// below returns the paths, relative to dir, of the files that match one of the patterns in dir or up to two levels
// below it.
func below(dir string, patterns ...string) (paths []string) {
	for _, level := range []string{"", "*", "*/*"} {
		for _, pattern := range patterns {
			matches, _ := fs.Glob(os.DirFS(dir), path.Join(level, pattern)) // Glob fails only for a malformed pattern
			paths = append(paths, matches...)
		}
	}
	return slices.DeleteFunc(paths, isFinderFile)
}

// isFinderFile reports whether a file is metadata that macOS adds to directories and archives.
func isFinderFile(name string) bool {
	name = path.Base(name)
	return strings.HasPrefix(name, "._") || name == ".DS_Store"
}

// choose returns the collection that holds the sessions, given all collections of the dump as DB.NAME.
func (m *mongoDump) choose(collections []string) (string, error) {
	want := cmp.Or(m.collection, "sessions")
	var own, matches []string
	for _, full := range collections {
		_, name, _ := strings.Cut(full, ".")
		if full == want || name == want || strings.HasSuffix(full, "."+want) && m.collection == "" {
			matches = append(matches, full)
		}
		if !strings.HasPrefix(name, "system.") {
			own = append(own, full)
		}
	}
	if len(own) == 1 && m.collection == "" {
		matches = own
	}
	switch {
	case len(collections) == 0:
		return "", errors.New("the dump has no collection: check mongodump's --db and --collection")
	case len(matches) == 0:
		return "", fmt.Errorf("no collection %s: choose with --collection among %s", want, some(collections))
	case len(matches) > 1:
		return "", fmt.Errorf("several collections match: choose with --collection among %s", some(matches))
	}
	for _, full := range own {
		if full != matches[0] && !slices.Contains(m.others, full) {
			m.others = append(m.others, full)
		}
	}
	return matches[0], nil
}

// recognize detects the dump's format from its first bytes, and sets m.documents to the matching reader.
func (m *mongoDump) recognize() error {
	switch {
	case m.startsWith(archiveMagic):
		a := &archive{in: m.input, choose: m.choose}
		m.documents = a.next
		return a.prelude()
	case isBSON(m.input):
		m.documents = func() (bson.Raw, error) { return nextBSON(m.input) }
		return nil
	case isRDB(m.input):
		return errors.New("this is an RDB file: use holdfast import rdb")
	}
	e := &export{in: bufio.NewReader(text.NewReader(m.input)), line: 1}
	m.documents = e.next
	err := e.seek()
	var encoding *text.Error
	switch {
	case err == io.EOF:
		return nil
	case errors.As(err, &encoding):
		return fmt.Errorf("neither BSON of mongodump nor JSON of mongoexport: %w", err)
	}
	return err
}

func (m *mongoDump) Next() (Item, error) {
	document, err := m.documents()
	var skip *Skip
	switch {
	case err == io.EOF:
		return Item{}, err
	case errors.As(err, &skip):
		m.read++
		return Item{}, err
	case err != nil:
		return Item{}, fmt.Errorf("%s: %w; nothing after it was read", m.name, err)
	case m.read == 0 && document.Lookup("_id").IsZero() && !document.Lookup("indexes").IsZero():
		name, _ := document.Lookup("collectionName").StringValueOK()
		return Item{}, fmt.Errorf("%s: this is mongodump's metadata: give %s.bson", m.name, cmp.Or(name, "the collection's "))
	}
	m.read++
	item, err := readMongoSession(document, m.read)
	if err == nil && item.Deadline == 0 {
		m.undated++
		item.Deadline = time.Now().Add(m.ttl).UnixMilli()
	}
	return item, err
}

func (m *mongoDump) notes() (notes []string) {
	if m.read == 0 {
		notes = append(notes, fmt.Sprintf("no session found in %s: check the --db and --collection of the dump", m.name))
	}
	if m.undated > 0 {
		notes = append(notes, fmt.Sprintf("sessions without an expiry date, which expire in %s (--ttl): %d", timetext.Duration(m.ttl), m.undated))
	}
	if m.others != nil {
		notes = append(notes, "collections not read (see --collection): "+some(m.others))
	}
	return notes
}
