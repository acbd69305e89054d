package transfer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/resp/text"
)

// maxManifest limits the size in bytes of an appendonlydir's manifest, which normally has one line for each of a few
// files.
const maxManifest = 1 << 20

// redisFiles resolves a path (a file, an appendonlydir or its manifest) to the files to load, in the order in which
// redis-server loads them. listed reports that the files come from a manifest.
func redisFiles(path string) (files []string, listed bool, err error) {
	switch {
	case path == "-":
		return []string{path}, false, nil
	case isDir(path):
		manifests := manifestsIn(path)
		if len(manifests) != 1 {
			return nil, false, fmt.Errorf("%s: %w", path, noManifest(path))
		}
		path = manifests[0]
	case !strings.HasSuffix(path, ".manifest"):
		return []string{path}, false, checkNotPartial(path)
	}
	files, err = readManifest(path)
	return files, true, err
}

// manifestsIn returns the paths of the AOF manifests in a directory, except the temporary ones that redis-server has
// not finished.
func manifestsIn(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // error ignored: a file may be readable although its directory is not
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".manifest") && !strings.HasPrefix(name, "temp-") && !isFinderFile(name) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// noManifest returns the error for a directory that does not have exactly one AOF manifest. It suggests files to import
// instead.
func noManifest(dir string) error {
	if _, err := os.ReadDir(dir); err != nil {
		return err
	}
	found := below(dir, "*.manifest", "*.rdb", "*.rdb.gz", "*.aof", "*.aof.gz")
	found = slices.DeleteFunc(found, func(file string) bool { return strings.Contains(file, ".base.") || strings.Contains(file, ".incr.") })
	if len(found) == 0 {
		return errors.New("no *.manifest of an appendonlydir here, nor an RDB file or an AOF")
	}
	return fmt.Errorf("not an appendonlydir with one manifest; name what to import: %s", some(found))
}

// checkNotPartial refuses to import a single file of an appendonlydir if its manifest lists other non-empty files,
// which hold the rest of the data.
func checkNotPartial(path string) error {
	for _, manifest := range manifestsIn(filepath.Dir(path)) {
		files, _ := readManifest(manifest) // error ignored: a broken manifest cannot show that the file to import is partial
		if !slices.Contains(files, filepath.Clean(path)) {
			continue
		}
		for _, file := range files {
			if info, err := os.Stat(file); err == nil && info.Size() > 0 && file != filepath.Clean(path) {
				return fmt.Errorf("%s is only a part of the data, and %s has more: give the directory", path, filepath.Base(file))
			}
		}
	}
	return nil
}

// readManifest reads an AOF manifest, and returns the paths of its base file and its incremental files, in load order.
func readManifest(path string) ([]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxManifest+1))
	var files []string
	if err == nil {
		files, err = parseManifest(data)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, name := range files {
		files[i] = filepath.Join(filepath.Dir(path), name)
	}
	return files, nil
}

// parseManifest returns the file names in an AOF manifest, the base file first. Each line has the form "file NAME seq N
// type T", where T is b for the base, i for an incremental file, and h for a file that a rewrite has replaced, which is
// skipped.
func parseManifest(data []byte) (files []string, err error) {
	if len(data) > maxManifest {
		return nil, fmt.Errorf("longer than the limit of %d MiB for a manifest", maxManifest>>20)
	}
	lines, err := text.Lines(data)
	if err != nil {
		return nil, err
	}
	var base []string
	last := 0
	for _, line := range slices.DeleteFunc(lines, text.Line.IsComment) {
		fields, number := manifestFields(line.Text), line.Number
		name, kind := fields["file"], strings.ToLower(fields["type"])
		seq, err := strconv.Atoi(fields["seq"])
		switch {
		case name == "" || err != nil || kind != "b" && kind != "i" && kind != "h":
			return nil, fmt.Errorf(`line %d: want "file NAME seq N type b", or type i or h`, number)
		case filepath.Base(name) != name || name == "-" || name == "." || !filepath.IsLocal(name):
			return nil, fmt.Errorf("line %d: %q is not a file name", number, name)
		case kind == "b" && base != nil:
			return nil, fmt.Errorf("line %d: a second base file", number)
		case kind == "i" && seq <= last:
			return nil, fmt.Errorf("line %d: seq %d after %d", number, seq, last)
		case kind == "b":
			base = []string{name}
		case kind == "i":
			files = append(files, name)
			last = seq
		}
	}
	if base == nil && files == nil {
		return nil, errors.New("the manifest names no file")
	}
	return append(base, files...), nil
}

// manifestFields splits a manifest line into name-value pairs, or returns nil if it has an odd number of words. Redis
// quotes a word that has spaces or special characters in the same way as Go.
func manifestFields(line string) map[string]string {
	var words []string
	for line += " "; line != ""; line = strings.TrimLeft(line, " \t") {
		end := strings.IndexAny(line, " \t")
		word := line[:end]
		if quoted, err := strconv.QuotedPrefix(line); err == nil && line[0] == '"' {
			word, _ = strconv.Unquote(quoted)
			end = len(quoted)
		}
		words = append(words, word)
		line = line[end:]
	}
	if len(words)%2 != 0 {
		return nil
	}
	fields := map[string]string{}
	for pair := range slices.Chunk(words, 2) {
		fields[strings.ToLower(pair[0])] = pair[1]
	}
	return fields
}
