package lint

import (
	"go/version"
	"maps"
	"regexp"
	"testing"
)

// The packages, the images and the workflows that test them use one version of Go.
func TestReleasesUseOneToolchain(t *testing.T) {
	oldest := regexp.MustCompile(`(?m)^toolchain (\S+)`).FindStringSubmatch(files(t, "go.mod")["go.mod"])
	if oldest == nil {
		t.Fatal("go.mod names no toolchain, so older versions of Go would fetch one without patches")
	}
	release := regexp.MustCompile(`(?m)^RELEASE_GO = (\S+)`).FindStringSubmatch(files(t, "Makefile")["Makefile"])
	if release == nil || version.Compare(release[1], oldest[1]) < 0 {
		t.Fatalf("the Makefile has %q, want a RELEASE_GO of at least %s", release, oldest[1])
	}
	builds := files(t, "Dockerfile")
	maps.Copy(builds, files(t, ".yml"))
	mention := regexp.MustCompile(`(?:golang:|go-version: )([\d.]+)`)
	for _, name := range []string{"Dockerfile", "docker-compose.yml", ".github/workflows/ci.yml"} {
		if !mention.MatchString(builds[name]) {
			t.Errorf("%s names no version of Go", name)
		}
	}
	for name, text := range builds {
		for _, found := range mention.FindAllStringSubmatch(text, -1) {
			if got := "go" + found[1]; got != release[1] {
				t.Errorf("%s builds with %s, want %s", name, got, release[1])
			}
		}
	}
}
