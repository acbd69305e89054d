package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// GoImage returns the name of an image for the Dockerfiles' argument GO_IMAGE. It is made of this machine's toolchain and
// has the modules as a proxy in a directory, so a build needs neither a pull nor a network.
func (d *Docker) GoImage() (string, error) {
	if d.goImage != "" {
		return d.goImage, nil
	}
	dir, err := os.MkdirTemp("", "holdfast-go-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	archive, err := packGo(dir)
	if err != nil {
		return "", err
	}
	name := filepath.Base(dir)
	if _, err := d.Run("import", "--change", "ENV PATH=/go/bin HOME=/tmp GOPROXY=file:///download GOTOOLCHAIN=local", archive, name); err != nil {
		return "", err
	}
	d.goImage = name
	return name, nil
}

// packGo writes the files of that image to an archive in dir.
func packGo(dir string) (archive string, err error) {
	goEnv := exec.Command("go", "env", "GOROOT", "GOMODCACHE", "GOPROXY")
	goEnv.Dir = Root()
	out, err := run(goEnv)
	if err != nil {
		return "", err
	}
	values := strings.Split(out, "\n")
	toolchain, cache, proxy := values[0], values[1], values[2]

	// A new module cache gets only what the programs import, while this machine's may be huge.
	download := exec.Command(filepath.Join(toolchain, "bin", "go"), "list", "-modcacherw", "-deps", "./cmd/node", "./examples/go-login")
	download.Dir = Root()
	download.Env = append(os.Environ(), "GOMODCACHE="+dir, fmt.Sprintf("GOPROXY=file://%s/cache/download,%s", cache, proxy))
	if _, err := run(download); err != nil {
		return "", err
	}
	files := filepath.Join(dir, "cache")
	if err := os.Symlink(toolchain, filepath.Join(files, "go")); err != nil {
		return "", err
	}
	if err := os.Mkdir(filepath.Join(files, "tmp"), 0o755); err != nil {
		return "", err
	}
	archive = filepath.Join(dir, "image.tar")
	_, err = run(exec.Command("tar", "-chf", archive, "-C", files, "go", "download", "tmp"))
	return archive, err
}
