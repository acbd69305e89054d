package precheck

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Unit has the properties of a systemd unit, its drop-ins included. Spaces separate the values of one that is repeated.
type Unit map[string]string

// ShowUnit returns no properties without systemd.
func ShowUnit(name string) Unit {
	show := exec.Command("systemctl", "show", name)
	show.Env = slices.DeleteFunc(os.Environ(), MayBeSecret)
	shown, _ := show.Output()
	unit := Unit{}
	for line := range strings.Lines(string(shown)) {
		property, value, _ := strings.Cut(line, "=")
		unit[property] = strings.TrimSpace(unit[property] + " " + value)
	}
	return unit
}

// Sandbox tells how systemd restricts the files of a unit. A nil one restricts nothing.
type Sandbox Unit

// Sandbox returns nil unless systemd runs the service.
func (s Service) Sandbox(isAgent bool) Sandbox {
	if s.packaged == nil {
		return nil
	}
	unit := "holdfast.service"
	if isAgent {
		unit = "holdfast-agent.service"
	}
	box := Sandbox(ShowUnit(unit))
	if box["BindPaths"]+box["BindReadOnlyPaths"] != "" { // they can make anything appear anywhere
		return nil
	}
	return box
}

// CanSee returns why the service would not find a file that this process can read.
func (b Sandbox) CanSee(path string) error {
	hidden := strings.Fields(b["InaccessiblePaths"])
	if b["ProtectHome"] == "yes" {
		hidden = append(hidden, "/home", "/root", "/run/user")
	}
	if b["PrivateTmp"] == "yes" {
		hidden = append(hidden, "/tmp", "/var/tmp")
	}
	if isBelow(path, hidden) {
		return errors.New("the systemd unit hides this file from the service; give the service a copy in " + PackagedSettings)
	}
	return nil
}

// CanWrite returns why the service could not write to a directory, whatever its mode.
func (b Sandbox) CanWrite(dir string) error {
	writable := append(strings.Fields(b["ReadWritePaths"]), "/tmp", "/var/tmp")
	for name := range strings.FieldsSeq(b["StateDirectory"]) {
		writable = append(writable, filepath.Join("/var/lib", name))
	}
	if b["ProtectSystem"] == "strict" && !isBelow(dir, writable) {
		return errors.New("the systemd unit does not let the service write there; add it to ReadWritePaths= with systemctl edit")
	}
	return nil
}

// isBelow takes the roots as systemd lists them.
func isBelow(path string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool {
		below, err := filepath.Rel(realPath(strings.TrimLeft(root, "-+")), realPath(path))
		return err == nil && filepath.IsLocal(below)
	})
}

func realPath(path string) string {
	path, _ = filepath.Abs(path)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}
