package cli

import (
	"cmp"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cluster/storage"
	"holdfast/resp/text"
)

// Upgrade keeps an upgrade from locking anybody out or moving data. The releases before cluster version 3 took values literally:
// quotes, comments, line ends, BOMs and ~ were part of them, and an empty variable overrode the settings file. On a directory of
// such a release a node keeps to that reading, and also accepts the present one of a password or secret. That ends for good at the
// first start at which both readings agree.
type Upgrade struct {
	differing []string // where the settings are that the two releases read differently
	Password  string   // the former reading, if it is accepted beside the present one
	secret    string   // likewise
}

// SettledFile marks a data directory whose settings are read by the present rules alone.
const SettledFile = "settings-settled"

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

// HoldsNode reports whether a node has its data in a directory.
func HoldsNode(dir string) bool { return dir != "" && exists(dir, "node.json") }

func isUnsettled(dir string) bool { return HoldsNode(dir) && !exists(dir, SettledFile) }

// HonourFormer changes the readings of a node's settings as Upgrade describes.
func (rs *Readings) HonourFormer() (u Upgrade) {
	dir := rs.of("dir")
	if !isUnsettled(dir.former) && !isUnsettled(cmp.Or(dir.value, dir.flag.Default)) {
		return u
	}
	for _, r := range rs.all {
		differs := u.honour(r)
		if r.flag.Name == "secret-file" && r.err == nil {
			differs = differs || secretFileDiffers(r.value)
		}
		if differs {
			u.differing = append(u.differing, r.origin)
		}
	}
	return u
}

// honour reports whether a setting has a former reading that is different and was usable, and puts that into effect.
func (u *Upgrade) honour(r *reading) bool {
	if r.flag.Name == "requirepass" && r.origin == "" && r.former != "" { // only a line end or a BOM, which was a password
		r.origin = r.flag.Name
	}
	agree := r.err == nil && r.former == r.value
	if !r.hasFormer || r.origin == "" || agree {
		return false
	}
	name := r.flag.Name
	both := r.err == nil && r.value != "" && r.former != ""
	isRefusedACLFile := name == "acl-file" && r.err != nil
	wasPath := IsPath(r.flag) && r.former != "" && (exists(r.former) || isRefusedACLFile)
	couldBeEmpty := r.flag.Default == "" && (IsText(r.flag) || r.flag.IsSlice() || r.flag.Enum != "")
	switch {
	case name == "config", name == "dir" && !HoldsNode(r.former):
		return false
	case name == "requirepass" && both:
		u.Password = r.former
		return true
	case name == "secret" && both:
		u.secret = r.former
		return formerSecrets([]byte(r.former), []byte(r.value)) != nil
	case IsCredential(r.flag), wasPath:
	case r.former == "" && couldBeEmpty:
		r.origin += ", overridden by an empty value"
	default:
		return false
	}
	r.value, r.err = r.former, nil
	return true
}

func secretFileDiffers(file string) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return false
	}
	data, _ := text.ReadFile(file)
	return formerSecrets(data, data) != nil
}

// formerSecrets returns the secrets that the earlier releases took from former, unless they refused it or present has the same.
func formerSecrets(former, present []byte) []string {
	secrets := strings.Fields(string(former))
	now, _ := ParseSecrets(present)
	if slices.Equal(secrets, now) || slices.ContainsFunc(secrets, isShortSecret) {
		return nil
	}
	return secrets
}

// Warn logs the settings whose former reading is in force.
func (u Upgrade) Warn(log *slog.Logger) {
	for _, origin := range u.differing {
		log.Warn("the release that wrote this data read a setting differently, and its reading stays in force; see docs/operate/upgrade.md",
			"setting", origin)
	}
}

// Settle marks a data directory, unless a former reading is in force.
func (u Upgrade) Settle(dir string) error {
	if len(u.differing) > 0 || exists(dir, SettledFile) {
		return nil
	}
	if err := os.WriteFile(filepath.Join(dir, SettledFile), nil, 0o600); err != nil {
		return err
	}
	return storage.SystemFS{}.SyncDir(dir)
}
