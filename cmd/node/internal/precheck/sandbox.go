package precheck

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
)

// Sandbox describes how systemd restricts a unit's access to files. A nil Sandbox restricts nothing.
type Sandbox Unit

// Sandbox returns the file restrictions of the node's or the agent's packaged systemd unit, or nil if no such unit runs
// the service. An error says why the restrictions are unknown.
func (s Service) Sandbox(isAgent bool) (Sandbox, error) {
	if s.packaged == nil {
		return nil, nil
	}
	name := "holdfast.service"
	if isAgent {
		name = agentUnit
	}
	unit, err := ShowUnit(name)
	if unit["BindPaths"]+unit["BindReadOnlyPaths"] != "" {
		return nil, errors.New("the unit has bind mounts, which can make any file appear anywhere")
	}
	return Sandbox(unit), err
}

// CanSee returns an error if the sandbox hides path from the service, although this process can read it.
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

// CanWrite returns an error if the sandbox keeps the service from writing to dir, whatever the directory's permissions.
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

// isBelow reports whether path is at or below one of roots, after resolving symbolic links. A root may have systemd's
// prefixes - and +.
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
