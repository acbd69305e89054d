package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

// linuxPackage writes a .deb or an .rpm from nfpm.yaml.
func (r *release) linuxPackage(p platform, format string) error {
	binary, err := r.build(p)
	if err != nil {
		return err
	}
	if err := r.generate(); err != nil {
		return err
	}
	_, arch := p.split()
	name := r.name(p) + "." + format
	config, err := r.writeConfig(name)
	if err != nil {
		return err
	}
	settings := []string{"VERSION=" + r.version, "ARCH=" + arch, "PROGRAM=" + binary, "GENERATED=" + r.work,
		"SOURCE_DATE_EPOCH=" + strconv.FormatInt(r.date.Unix(), 10), "GOFLAGS=-trimpath"}
	if _, err := run(append(settings, host.environment()...), "go", "run", nfpm, "package",
		"--config", config, "--packager", format, "--target", filepath.Join(r.work, name)); err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(r.work, name))
	if err != nil {
		return err
	}
	return r.write(name, data)
}

// writeConfig returns the path of nfpm's configuration for the package with this file name. It is a copy of nfpm.yaml that
// names a generated preinstall script, because nfpm expands no variables in the paths of scripts.
func (r *release) writeConfig(name string) (string, error) {
	const preinstall = "scripts/packaging/preinstall.sh"
	guard, guardErr := os.ReadFile("scripts/packaging/upgrade-guard.sh")
	rest, restErr := os.ReadFile(preinstall)
	config, configErr := os.ReadFile("scripts/packaging/nfpm.yaml")
	if err := errors.Join(guardErr, restErr, configErr); err != nil {
		return "", err
	}
	scriptPath, configPath := filepath.Join(r.work, "preinstall.sh"), filepath.Join(r.work, "nfpm.yaml")
	script := strings.ReplaceAll(string(guard), "@PACKAGE@", name) + strings.TrimPrefix(string(rest), "#!/bin/sh")
	generated := strings.Replace(string(config), preinstall, strconv.Quote(scriptPath), 1)
	return configPath, errors.Join(os.WriteFile(scriptPath, []byte(script), 0o644), os.WriteFile(configPath, []byte(generated), 0o644))
}

// generate writes into the work directory the package files that nfpm cannot take straight from the checkout: the
// manual, the sample settings, the man page and the completion scripts.
func (r *release) generate() error {
	files, err := readManual(".")
	if err != nil {
		return err
	}
	files = below("doc", append(files, file{name: noticesName, data: r.notices}))
	for name, command := range map[string]string{
		"holdfast.conf": "template node", "agent.env": "template agent", "holdfast.1.gz": "template man",
		"completion.bash": "completion bash", "completion.zsh": "completion zsh", "completion.fish": "completion fish",
	} {
		data, err := r.runBinary(strings.Fields(command)...)
		if err != nil {
			return err
		}
		if filepath.Ext(name) == ".gz" {
			data = compress(data)
		}
		files = append(files, file{name: name, data: data})
	}
	defer syscall.Umask(syscall.Umask(0o022)) // set a known umask, because nfpm copies the generated files' modes into the package
	for _, f := range files {
		path := filepath.Join(r.work, f.name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, f.data, 0o644)); err != nil {
			return err
		}
	}
	return nil
}
