package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
)

// archive writes a .tar.gz with the binary for platform p and the manual, for hosts without packages.
func (r *release) archive(p platform) error {
	binary, err := r.binary(p)
	if err != nil {
		return err
	}
	files, err := readManual(".")
	if err != nil {
		return err
	}
	man, err := r.runBinary("template", "man")
	if err != nil {
		return err
	}
	files = append(files,
		file{name: "holdfast", mode: 0o755, data: binary},
		file{name: "holdfast.1", mode: 0o644, data: man},
		file{name: noticesName, mode: 0o644, data: r.notices})
	return r.write(r.name(p)+".tar.gz", compress(r.tar(below(r.name(p), files))))
}

// readManual reads the manual from a checkout, and the files that it links to. go.mod and go.sum are included because
// the Go example needs them.
func readManual(checkout string) ([]file, error) {
	return readFiles(checkout, "README.md", "docs", "examples", "go.mod", "go.sum", "docker-compose.yml", "test/README.md",
		".github/CONTRIBUTING.md", "scripts/monitoring", "scripts/chart",
		"scripts/packaging/holdfast.service", "scripts/packaging/holdfast-agent.service")
}

var chartVersion = regexp.MustCompile(`(?m)^(version|appVersion): *"?([^"\s]*)`)

// chart writes the Helm chart in the form of `helm package`.
func (r *release) chart() error {
	files, err := readFiles("scripts/chart", ".")
	if err != nil {
		return err
	}
	description, err := os.ReadFile("scripts/chart/Chart.yaml")
	if err != nil {
		return err
	}
	for _, line := range chartVersion.FindAllStringSubmatch(string(description), -1) {
		if line[2] != r.version {
			return fmt.Errorf("%s is %s in Chart.yaml, but the binary's is %s", line[1], line[2], r.version)
		}
	}
	return r.write("holdfast-"+r.version+".tgz", compress(r.tar(below("holdfast", files))))
}

// readFiles reads roots, which are files or directory trees below dir, and names the files relative to dir. It follows
// symbolic links to files. Inside the trees it skips what running an example leaves behind: node_modules, and hidden
// files such as an .env with secrets.
func readFiles(dir string, roots ...string) (files []file, err error) {
	tree := os.DirFS(dir)
	for _, root := range roots {
		err := fs.WalkDir(tree, root, func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			isLeftOver := name != root && (entry.Name() == "node_modules" || entry.Name()[0] == '.')
			if isLeftOver && entry.IsDir() {
				return fs.SkipDir
			}
			if isLeftOver || entry.IsDir() {
				return nil
			}
			data, err := fs.ReadFile(tree, name)
			files = append(files, file{name: name, mode: 0o644, data: data})
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", dir, err)
		}
	}
	return files, nil
}

func below(dir string, files []file) []file {
	for i := range files {
		files[i].name = path.Join(dir, files[i].name)
	}
	return files
}
