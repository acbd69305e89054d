package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

// linuxPackage writes a .deb or an .rpm from nfpm.yaml.
func (r *release) linuxPackage(p platform, format string) error {
	program, err := r.build(p)
	if err != nil {
		return err
	}
	if err := r.generate(); err != nil {
		return err
	}
	_, arch := p.split()
	name := r.name(p) + "." + format
	settings := []string{"VERSION=" + r.version, "ARCH=" + arch, "PROGRAM=" + program, "GENERATED=" + r.work,
		"SOURCE_DATE_EPOCH=" + strconv.FormatInt(r.date.Unix(), 10), "GOFLAGS=-trimpath"}
	if _, err := run(append(settings, host.environment()...), "go", "run", nfpm, "package",
		"--config", "scripts/packaging/nfpm.yaml", "--packager", format, "--target", filepath.Join(r.work, name)); err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(r.work, name))
	if err != nil {
		return err
	}
	return r.write(name, data)
}

// generate writes the packaged files that the program derives from its flags, and the notices.
func (r *release) generate() error {
	for name, command := range map[string]string{
		"holdfast.conf": "template node", "agent.env": "template agent",
		"completion.bash": "completion bash", "completion.zsh": "completion zsh", "completion.fish": "completion fish",
	} {
		data, err := r.ask(strings.Fields(command)...)
		if err == nil {
			err = os.WriteFile(filepath.Join(r.work, name), data, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(r.work, noticesName), r.notices, 0o644)
}
