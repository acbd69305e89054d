// Packaging writes the files of a release. `make dist` runs it from the root of the checkout; it needs only Go.
//
//	go run ./scripts/packaging [-out DIR] [-platforms OS/ARCH,...] [archive|deb|rpm|image|chart]...
//
// Without arguments it makes every kind, and it always writes the notices and SHA256SUMS. The files in this directory
// that are not Go sources go into the packages.
package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// platform is a build target in the form GOOS/GOARCH.
type platform string

const host = platform(runtime.GOOS + "/" + runtime.GOARCH)

func (p platform) split() (system, arch string) {
	system, arch, _ = strings.Cut(string(p), "/")
	return system, arch
}

func (p platform) environment() []string {
	system, arch := p.split()
	return []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
}

// release holds the state of one packaging run.
type release struct {
	out, work string    // the output directory, and a temporary directory for intermediate files
	version   string    // the release number, as "holdfast version" prints it
	date      time.Time // the timestamp of every packaged file, so that one commit always gives the same bytes
	notices   []byte
	sums      map[string][sha256.Size]byte // checksums of the files in the output directory, by name
}

func main() {
	out := flag.String("out", "dist", "output directory")
	list := flag.String("platforms", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64", "GOOS/GOARCH pairs")
	flag.Parse()
	var platforms []platform
	for name := range strings.SplitSeq(*list, ",") {
		platforms = append(platforms, platform(name))
	}
	if err := makeRelease(*out, platforms, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "packaging:", err)
		os.Exit(1)
	}
}

func makeRelease(out string, platforms []platform, kinds []string) error {
	known := []string{"archive", "deb", "rpm", "image", "chart"}
	if len(kinds) == 0 {
		kinds = known
	}
	for _, kind := range kinds {
		if !slices.Contains(known, kind) {
			return fmt.Errorf("unknown kind %q: want one of %s", kind, strings.Join(known, ", "))
		}
	}
	for _, p := range platforms {
		if system, arch := p.split(); system == "" || arch == "" {
			return fmt.Errorf("platform %q: want GOOS/GOARCH", p)
		}
	}
	work, err := os.MkdirTemp("", "holdfast-dist-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	r := &release{out: out, work: work, sums: map[string][sha256.Size]byte{}}
	if err := r.prepare(platforms); err != nil {
		return err
	}
	for _, kind := range kinds {
		if err := r.makeKind(kind, platforms); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	var sums bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(r.sums)) {
		fmt.Fprintf(&sums, "%x  %s\n", r.sums[name], name)
	}
	return r.write("SHA256SUMS", sums.Bytes())
}

func (r *release) prepare(platforms []platform) (err error) {
	if r.date, err = releaseDate(); err != nil {
		return err
	}
	printed, err := r.runBinary("version")
	if err != nil {
		return err
	}
	r.version = strings.TrimSpace(strings.TrimPrefix(string(printed), "holdfast "))
	if r.notices, err = notices(platforms); err != nil {
		return fmt.Errorf("notices: %w", err)
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	return r.write(noticesName, r.notices)
}

func (r *release) makeKind(kind string, platforms []platform) (err error) {
	if kind == "chart" {
		return r.chart()
	}
	for _, p := range platforms {
		switch system, _ := p.split(); {
		case kind == "archive":
			err = r.archive(p)
		case system != "linux":
		case kind == "image":
			err = r.image(p)
		default:
			err = r.linuxPackage(p, kind)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	return nil
}

// releaseDate returns the timestamp for the packaged files: SOURCE_DATE_EPOCH, or else the time of the last commit, or
// outside a repository the current time.
func releaseDate() (time.Time, error) {
	commit, _ := run(nil, "git", "log", "-1", "--format=%ct")
	text := cmp.Or(os.Getenv("SOURCE_DATE_EPOCH"), strings.TrimSpace(string(commit)), strconv.FormatInt(time.Now().Unix(), 10))
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

// build compiles the holdfast binary for p, unless this run has already done so, and returns its path.
func (r *release) build(p platform) (string, error) {
	path := filepath.Join(r.work, string(p), "holdfast")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	_, err := run(p.environment(), "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", path, "./cmd/node")
	return path, err
}

func (r *release) binary(p platform) ([]byte, error) {
	path, err := r.build(p)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// runBinary runs the holdfast binary, built for this machine, with args, and returns its standard output.
func (r *release) runBinary(args ...string) ([]byte, error) {
	path, err := r.build(host)
	if err != nil {
		return nil, err
	}
	return run(nil, path, args...)
}

// name returns the name of the release files for platform p, without an extension.
func (r *release) name(p platform) string {
	system, arch := p.split()
	return "holdfast_" + r.version + "_" + system + "_" + arch
}

func (r *release) write(name string, data []byte) error {
	r.sums[name] = sha256.Sum256(data)
	fmt.Println(filepath.Join(r.out, name))
	return os.WriteFile(filepath.Join(r.out, name), data, 0o644)
}

func run(environment []string, binary string, args ...string) ([]byte, error) {
	var complaint strings.Builder
	cmd := exec.Command(binary, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), environment...), &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &complaint)
	}
	return out, nil
}
