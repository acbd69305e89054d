package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"holdfast/cluster/storage"
	"holdfast/resp/text"
)

// Upgrade records which of a node's settings earlier releases parsed differently. It keeps an upgrade from locking out
// clients or other nodes, or changing the data directory.
//
// The releases before cluster version 3 took values literally: quotes, comments, line ends, BOMs and ~ were part of a
// value, and an empty variable overrode the settings file. On a data directory that such a release wrote, a node keeps
// to those former rules, and also accepts a password or secret as the current rules read it. At the first start at
// which both rules give the same values, the node marks the directory with SettledFile, and the former rules never
// apply again.
type Upgrade struct {
	differing []string // the flags, variables or file lines that the former and the current rules read differently
	Password  string   // requirepass as earlier releases parsed it, accepted beside the current value; "" if not needed
	secret    string   // --secret as earlier releases parsed it, accepted beside the current value; "" if not needed
}

// SettledFile is an empty file in a data directory. It marks that the node's settings are parsed by the current rules
// only, and not by those of earlier releases: see Upgrade.
const SettledFile = "settings-settled"

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

// mayExist reports whether a file exists, or cannot be examined.
func mayExist(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// HoldsNode reports whether a node has ever started in a directory. It returns true if it cannot tell, as on a failing
// disk, because the installer abandons a directory without a node.
func HoldsNode(dir string) bool { return dir != "" && mayExist(dir, "node.json") }

// HoldsMember reports whether a directory has a cluster's data. A node that still waits for its cluster has none, so
// it may yet restore a backup.
func HoldsMember(dir string) bool {
	return HoldsNode(dir) && !storage.AwaitsCluster(storage.Config{Dir: dir, FS: storage.SystemFS{}})
}

func isUnsettled(dir string) bool { return HoldsNode(dir) && !mayExist(dir, SettledFile) }

// ApplyFormerRules restores the values that an earlier release would have read, if the node's data directory comes from
// such a release and lacks SettledFile. See Upgrade.
func (rs *Readings) ApplyFormerRules() (u Upgrade) {
	dir := rs.of("dir")
	if !isUnsettled(dir.former) && !isUnsettled(cmp.Or(dir.value, dir.flag.Default)) {
		return u
	}
	for _, r := range rs.all {
		differs := u.applyFormerValue(r)
		if r.flag.Name == "secret-file" && r.err == nil {
			differs = differs || secretFileDiffers(r.value)
		}
		if differs {
			u.differing = append(u.differing, r.origin)
		}
	}
	return u
}

// applyFormerValue puts into effect the value that an earlier release read for r's flag, if that value differs from the current
// one and was usable. It reports whether there is such a difference. If a password or secret is non-empty either way,
// the earlier value goes into u and both stay valid; in the other cases it replaces r.value.
func (u *Upgrade) applyFormerValue(r *reading) bool {
	if r.flag.Name == "requirepass" && r.origin == "" && r.former != "" {
		// requirepass counts as unset because its value is only a line end or a BOM, but earlier releases took that for
		// a password.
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
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // skip a pipe, which can be read only once
		return false
	}
	data, _ := text.ReadFile(file)
	return formerSecrets(data, data) != nil
}

// formerSecrets returns the cluster secrets that earlier releases parsed from former. It returns nil if those releases
// refused that text, or if ParseSecrets finds the same secrets in present, the same setting as this release reads it.
func formerSecrets(former, present []byte) []string {
	secrets := strings.Fields(string(former))
	now, _ := ParseSecrets(present)
	if slices.Equal(secrets, now) || slices.ContainsFunc(secrets, isShortSecret) {
		return nil
	}
	return secrets
}

// Warn logs each setting that is still read by the rules of an earlier release.
func (u Upgrade) Warn(log *slog.Logger) {
	for _, origin := range u.differing {
		log.Warn("the release that wrote this data read a setting differently, and its reading stays in force; see docs/operate/upgrade-older.md",
			"setting", origin)
	}
}

// Settle creates SettledFile in the data directory, unless a setting still depends on the rules of an earlier release.
func (u Upgrade) Settle(dir string) error {
	if len(u.differing) > 0 || exists(dir, SettledFile) {
		return nil
	}
	if err := os.WriteFile(filepath.Join(dir, SettledFile), nil, 0o600); err != nil {
		return err
	}
	return storage.SystemFS{}.SyncDir(dir)
}
