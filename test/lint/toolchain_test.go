package lint

import (
	"maps"
	"regexp"
	"testing"
)

// Go's images ignore the toolchain line of go.mod, so their tags have to follow it.
func TestImagesUseTheToolchain(t *testing.T) {
	toolchain := regexp.MustCompile(`(?m)^toolchain go(\S+)`).FindStringSubmatch(files(t, "go.mod")["go.mod"])
	if toolchain == nil {
		t.Fatal("go.mod names no toolchain, so CI and older versions of Go would fetch one without patches")
	}
	image, want := regexp.MustCompile(`golang:[\d.]+`), "golang:"+toolchain[1]
	builds := files(t, "Dockerfile")
	maps.Copy(builds, files(t, "docker-compose.yml"))
	for name, text := range builds {
		if got := image.FindString(text); got != want {
			t.Errorf("%s builds with %q, want %s", name, got, want)
		}
	}
}
