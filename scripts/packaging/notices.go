package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const noticesName = "THIRD-PARTY-NOTICES.txt"

const noticesPreface = `The holdfast binary contains the following third-party software, unmodified.
"go mod download MODULE@VERSION" fetches the source code of each Go module,
including those under the Mozilla Public License.
`

var licenceName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|notice|patents)([-_][-\w.]*|\.(txt|md|mit|bsd))?$`)

// goPackage has the fields of the output of go list -json that are needed to find a package's licences.
type goPackage struct {
	Dir, Root  string
	EmbedFiles []string
	Module     *goModule // nil for a package of the standard library
}

type goModule struct {
	Path, Version, Dir string
	Main               bool
	Replace            *goModule
}

// notices returns the licences of everything that is linked into the binary or embedded in it on any of the platforms.
func notices(platforms []platform) ([]byte, error) {
	found := map[string][]string{} // paths of the licence files, by component
	for _, p := range platforms {
		list, err := run(p.environment(), "go", "list", "-deps", "-json=Dir,Root,EmbedFiles,Module", "./cmd/node")
		if err != nil {
			return nil, err
		}
		for decoder := json.NewDecoder(bytes.NewReader(list)); decoder.More(); {
			var pkg goPackage
			if err := decoder.Decode(&pkg); err != nil {
				return nil, err
			}
			pkg.addLicences(found)
		}
	}
	return formatNotices(found)
}

func (pkg goPackage) addLicences(found map[string][]string) {
	name, root := "The Go runtime and standard library", pkg.Root
	switch m := pkg.Module; {
	case m == nil:
	case m.Main: // in Holdfast's own module, each embedded third-party asset has its own directory with its licence
		for _, embedded := range pkg.EmbedFiles {
			if licenceName.MatchString(filepath.Base(embedded)) {
				name := filepath.Base(filepath.Dir(embedded)) + " (embedded)"
				found[name] = append(found[name], filepath.Join(pkg.Dir, embedded))
			}
		}
		return
	case m.Replace != nil:
		name, root = m.Replace.Path+"@"+m.Replace.Version, m.Dir
	default:
		name, root = m.Path+"@"+m.Version, m.Dir
	}
	files := found[name]
	for dir := pkg.Dir; strings.HasPrefix(dir, root) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			if !entry.IsDir() && licenceName.MatchString(entry.Name()) && filepath.Ext(entry.Name()) != ".go" {
				files = append(files, filepath.Join(dir, entry.Name()))
			}
		}
	}
	found[name] = files
}

func formatNotices(found map[string][]string) ([]byte, error) {
	b := bytes.NewBufferString(noticesPreface)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if len(found[name]) == 0 {
			return nil, fmt.Errorf("%s has no licence file", name)
		}
		fmt.Fprintf(b, "\n%s\n%s\n%[1]s\n", strings.Repeat("=", 80), name)
		printed := map[string]bool{}
		for _, path := range slices.Compact(slices.Sorted(slices.Values(found[name]))) {
			text, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			if !printed[string(text)] {
				printed[string(text)] = true
				fmt.Fprintf(b, "\n%s\n", bytes.TrimRight(text, "\r\n"))
			}
		}
	}
	return b.Bytes(), nil
}
