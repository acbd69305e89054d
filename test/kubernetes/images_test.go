//go:build long

package kubernetes

import (
	"archive/tar"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

const appImage = "localhost/app:test"

// buildImages writes the release's image and that of ./app to dir/images.
func buildImages(t *testing.T, dir string) {
	run(t, "go", "run", "./scripts/packaging", "-out", dir+"/images", "-platforms", "linux/"+runtime.GOARCH, "image")
	run(t, "env", "CGO_ENABLED=0", "go", "build", "-o", dir+"/app", "./test/kubernetes/app")
	layer := archive(t, map[string]string{"app": read(t, dir, "app")})
	write(t, dir+"/images/app.tar", archive(t, map[string]string{
		"layer.tar":     layer,
		"manifest.json": fmt.Sprintf(`[{"Config": "config.json", "RepoTags": [%q], "Layers": ["layer.tar"]}]`, appImage),
		"config.json": fmt.Sprintf(`{"os": "linux", "architecture": %q, "config": {"Entrypoint": ["/app"], "User": "65535"},
			"rootfs": {"type": "layers", "diff_ids": ["sha256:%x"]}}`, runtime.GOARCH, sha256.Sum256([]byte(layer))),
	}))
}

// buildReleased writes the source of 0.6.0 to dir/released, and its image to dir/images.
func buildReleased(t *testing.T, dir string) {
	run(t, "git", "-c", "safe.directory=*", "archive", "--output="+dir+"/released.tar", "--prefix=released/", harness.Format8Release)
	run(t, "tar", "--extract", "--file="+dir+"/released.tar", "--directory="+dir)
	run(t, "go", "-C", dir+"/released", "run", "./scripts/packaging", "-out", dir+"/images", "-platforms", "linux/"+runtime.GOARCH, "image")
}

func archive(t *testing.T, files map[string]string) string {
	var out strings.Builder
	var err error
	w := tar.NewWriter(&out)
	for name, content := range files {
		headerErr := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))})
		_, contentErr := w.Write([]byte(content))
		err = errors.Join(err, headerErr, contentErr)
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
