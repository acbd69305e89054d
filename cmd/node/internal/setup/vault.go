package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"holdfast/cmd/node/internal/cli"
	"holdfast/resp/text"
)

// The names of the files in the folder private/. Their copies in the hosts' folders have the same names.
const (
	planFile      = "plan.json"
	secretFile    = "cluster.secret"
	usersFile     = "users.acl"
	backupKeyFile = "backup.key"
	s3KeysFile    = "s3.env"
	caCertFile    = "ca.crt"
	caKeyFile     = "ca.key"
)

// vault is the folder private/ below --out, which has the original of every secret. Changes stay in memory until they
// are saved.
type vault struct {
	dir       string
	lock      *os.File
	plan      *plan
	hadPlan   bool
	isRebuilt bool              // whether this run has --rebuild
	unsaved   map[string][]byte // contents that are not yet written to disk, by file name
	removed   []string          // names of the files that are to be deleted, unless unsaved has new contents
}

// openVault locks the folder private/ below the directory out, and reads the plan (hosts and settings) that the
// previous run has stored there. It creates the folder if out holds nothing else, or if isRebuilt (--rebuild) is set.
func openVault(out string, isRebuilt bool) (*vault, error) {
	if out == "" {
		return nil, errors.New("--out: want a directory")
	}
	v := &vault{dir: filepath.Join(out, vaultFolder), isRebuilt: isRebuilt, unsaved: map[string][]byte{}}
	v.plan = &plan{Backups: map[string]string{}, Versions: map[string][]string{}, Checksums: map[string]string{}, SocketGroups: map[string]string{}}
	entries, _ := os.ReadDir(out) // the error is ignored, because the MkdirAll below reports what is wrong
	if isRebuilt && len(entries) == 0 {
		return nil, fmt.Errorf("--out: %s is missing or empty; --rebuild needs the directory with the cluster's remaining folders", out)
	}
	isOther := func(entry fs.DirEntry) bool { return entry.Name() != vaultFolder }
	if !v.has(planFile) && slices.ContainsFunc(entries, isOther) && !isRebuilt {
		return nil, fmt.Errorf("--out: %s is not empty, and lacks the %s/%s of an earlier run; put that folder back, "+
			"give --rebuild if it is lost, or name a new directory for a new cluster", out, vaultFolder, planFile)
	}
	err := os.MkdirAll(v.dir, folderMode)
	if err != nil {
		return nil, fmt.Errorf("--out: %w", err)
	}
	v.lock, err = os.Open(v.dir)
	if err != nil {
		return nil, err
	}
	// Wait for any concurrent run. The error is ignored, because some file systems have no locks.
	syscall.Flock(int(v.lock.Fd()), syscall.LOCK_EX)
	if err := v.readPlan(); err != nil {
		v.close()
		return nil, fmt.Errorf("read %s: %w; if it is damaged, delete it and give --rebuild", v.path(planFile), err)
	}
	return v, nil
}

func (v *vault) readPlan() error {
	v.hadPlan = v.has(planFile)
	if !v.hadPlan {
		return nil
	}
	data, err := readText(v.path(planFile))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v.plan); err != nil {
		return err
	}
	// Validate the stored hosts again, because they become paths and shell commands.
	v.plan.Hosts, err = parseHosts([]string{v.plan.Nodes()}, defaultPort)
	return err
}

func (v *vault) close() { v.lock.Close() }

// isNew reports whether this is the first run, so that no secret has been copied to a host's folder yet.
func (v *vault) isNew() bool { return !v.hadPlan }

func (v *vault) path(name string) string { return filepath.Join(v.dir, name) }

func (v *vault) has(name string) bool {
	return v.unsaved[name] != nil || exists(v.path(name)) && !slices.Contains(v.removed, name)
}

func (v *vault) put(name string, data []byte) { v.unsaved[name] = data }

func (v *vault) get(name string) ([]byte, error) {
	if data := v.unsaved[name]; data != nil {
		return data, nil
	}
	data, err := text.ReadFile(v.path(name))
	switch isMissing := errors.Is(err, fs.ErrNotExist); {
	case isMissing && v.isRebuilt:
		return nil, fmt.Errorf("%s is missing, and no other folder has a copy; write the lost value into that file, "+
			"or a new one that you then rotate in as docs/operate/security.md describes", v.path(name))
	case isMissing:
		return nil, fmt.Errorf("%s is missing; put it back, or give --rebuild to recover it from the other folders", v.path(name))
	case err == nil && len(bytes.TrimSpace(data)) == 0:
		return nil, fmt.Errorf("%s is empty; put its content back, or delete it so that --rebuild recovers it from the other folders", v.path(name))
	}
	return data, err
}

// copyIn copies the operator's file at path into private/ under name. It does nothing if path is empty.
func (v *vault) copyIn(name, path string) error {
	if path == "" {
		return nil
	}
	data, err := readText(path)
	v.put(name, data)
	return cli.WithoutPath(err)
}

// adoptBackupKey adds the operator's backup key at path to backup.key. It never removes an existing key, which older
// backups may need. The added key goes first, and so encrypts new backups. isHandedOut means that the nodes already
// have a backup key, in which case a different key is an error.
func (v *vault) adoptBackupKey(path string, isHandedOut bool) error {
	const name = backupKeyFile
	if path == "" || !v.has(name) {
		return v.copyIn(name, path)
	}
	given, err := readText(path)
	if err != nil {
		return cli.WithoutPath(err)
	}
	present, err := readText(v.path(name))
	switch {
	case err != nil || bytes.Contains(present, given):
		return err
	case isHandedOut:
		return fmt.Errorf("the cluster already has another backup key; to use both, add yours at the top of %s", v.path(name))
	}
	v.put(name, append(given, present...))
	return nil
}

// readText returns a file's contents as UTF-8 with Unix line ends, however the file was saved.
func readText(path string) (plain []byte, err error) {
	data, err := text.ReadFile(path)
	if err != nil {
		return nil, err
	}
	lines, err := text.Lines(data)
	for _, line := range lines {
		plain = fmt.Appendln(plain, line.Text)
	}
	return plain, err
}

func (v *vault) saveFiles() error {
	names := slices.Sorted(maps.Keys(v.unsaved))
	if i := slices.Index(names, loginsFile); i >= 0 { // it has the passwords that the other files are about to lose
		names[0], names[i] = names[i], names[0]
	}
	for _, name := range v.removed {
		if err := os.Remove(v.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	v.removed = nil
	for _, name := range names {
		if err := writeFile(v.path(name), v.unsaved[name]); err != nil {
			return err
		}
	}
	clear(v.unsaved)
	return nil
}

func (v *vault) savePlan() error {
	data, err := json.MarshalIndent(v.plan, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(v.path(planFile), append(data, '\n'))
}
