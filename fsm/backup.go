package fsm

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// fullBackupAux names the AUX field that identifies an RDB file as a full backup: a snapshot without the state that is
// specific to the cluster that wrote it (request ids, watches, blocked clients, staged transactions). It is the first
// of Holdfast's own fields. Its name lacks auxPrefix, so Restore ignores the field and can read the file too.
const fullBackupAux = "full-backup"

// Names of internal settings about backups, which are hidden from clients.
const (
	// BackupRecordSetting holds the outcome of the scheduled backups.
	BackupRecordSetting = "backup-record"

	// BackupRequestSetting holds the latest request for an unscheduled backup.
	BackupRequestSetting = "backup-request"

	// RestoreNoteSetting says what this cluster was restored from.
	RestoreNoteSetting = "restore-note"

	// RestoredFromSetting holds the id of the original cluster whose data has reached this cluster through one or more
	// restores.
	RestoredFromSetting = "restored-from"
)

// backupParts lists, by AUX field name, the parts of the state that a full backup contains. It is an allowlist, so that
// a part added later, which may hold a secret, stays out of backups by default.
var backupParts = []string{"holdfast-version", "holdfast-index", "holdfast-clock", "holdfast-clock-set-back", "holdfast-cluster",
	settingAux, "holdfast-scripts", "holdfast-user", "holdfast-policies", "holdfast-functions", sessionsAux, jobsAux}

// clusterSettings are the settings that describe the cluster rather than its data, so a full backup omits them.
var clusterSettings = []string{NodeMemorySetting, BackupRecordSetting, BackupRequestSetting, RestoreNoteSetting, MigrationSetting}

// inBackup reports whether a full backup contains the AUX field with the name aux+suffix.
func inBackup(aux, suffix string) bool {
	if aux == settingAux && slices.Contains(clusterSettings, suffix) {
		return false
	}
	return slices.Contains(backupParts, aux)
}

// WriteBackup writes a full backup: an RDB file with the keys, and also users, settings, policies, scripts and the
// session index. Like WriteTo, it releases the snapshot's keys as it writes them.
func (s *Snapshot) WriteBackup(w io.Writer) (int64, error) { return s.writeBackup(w, false) }

func (s *Snapshot) writeBackup(w io.Writer, isBase bool) (int64, error) {
	return s.write(w, true, func(out *rdbenc.Writer) {
		out.Aux(fullBackupAux, "1")
		for i, frozen := range s.parts {
			frozen(func(suffix, value string) {
				if inBackup(parts[i].aux, suffix) {
					out.Aux(parts[i].aux+suffix, value)
				} else if isBase {
					out.Aux(replayAux+parts[i].aux+suffix, value)
				}
				out.FlushIfLarge()
			})
		}
	})
}

// Keys returns the number of keys in all databases. Call it before writing the snapshot, which releases the keys.
func (s *Snapshot) Keys() (keys int) {
	for _, db := range s.dbs {
		keys += db.keys
	}
	return keys
}

// Errors with which a backup is refused. Loading one can also fail with ErrUnsupported or with an error of the
// io.Reader.
var (
	ErrDamagedBackup = errors.New("it is truncated or corrupt")
	ErrNoFullBackup  = errors.New(`it is not a full backup: "holdfast import rdb" loads its keys`)
	ErrNoSessions    = errors.New("it has no session policy, so its sessions cannot be told from other keys")
)

// CheckBackup verifies a full backup by reading it to the end, and returns its number of keys. It does not keep the
// keys.
func CheckBackup(r io.Reader) (keys int, err error) {
	s := &restorer{Machine: New(), checksOnly: true}
	err = readBackup(r, rdbVisitor{aux: s.aux, key: func(rdbKey) error { keys++; return nil }})
	return keys, err
}

// LoadBackup returns a machine with the state of a full backup, ready to bootstrap a new cluster. If sessions is false,
// it omits the sessions: all keys under session policies, except bare numbers and keys whose type cannot be a session.
func LoadBackup(r io.Reader, sessions bool) (*Machine, error) {
	s := &restorer{Machine: New(), workers: startLoadWorkers(0, nil)}
	defer s.workers.stop()
	visit := rdbVisitor{aux: s.aux, key: s.key, library: s.reader.add}
	if !sessions {
		visit.aux = func(name string, data []byte) error {
			if strings.HasPrefix(name, sessionsAux) {
				return nil
			}
			return s.aux(name, data)
		}
		var rules *session.Rules
		visit.key = func(k rdbKey) error {
			if rules == nil { // all AUX fields precede the first key, so the policies are complete
				rules = session.Compile(s.policies().ofSessions())
			}
			if rule := rules.Match(string(k.key)); k.revoked || rule != nil && !isStray(&s.sessions.scanner, rule, k) {
				return nil
			}
			return s.key(k)
		}
	}
	if err := readBackup(r, visit); err != nil {
		return nil, err
	}
	if !sessions && len(s.policies().ofSessions()) == 0 {
		return nil, ErrNoSessions
	}
	m, err := s.finishBackup()
	if err != nil {
		return nil, err
	}
	if !sessions {
		m.startPass(false) // rebuild the session index for the keys under session policies that were not omitted
	}
	m.Detach("")
	return m, nil
}

// finishBackup completes the restored state once the whole backup has been read, and returns it in a new machine.
func (s *restorer) finishBackup() (*Machine, error) {
	if err := s.finish(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamagedBackup, err)
	}
	m := New()
	m.Adopt(s.Machine)
	return m, nil
}

// isStray reports whether a key under a session rule is not a session, because of its type or its kind of value: see
// scan.Stray.
func isStray(scanner *scan.Scanner, rule *session.Rule, k rdbKey) bool {
	return k.foreign == "" && findUser(scanner, rule, &slot{object: newObject(k.key, k.value)}).Reason == scan.Stray
}

// readBackup is readRDB for a full backup, which must end with its checksum. Its errors never quote the file, because a
// key's name may be a session id.
func readBackup(r io.Reader, visit rdbVisitor) error {
	in, isFullBackup, aux := &backupReader{r: r}, false, visit.aux
	visit.aux = func(name string, data []byte) error {
		isFullBackup = isFullBackup || name == fullBackupAux
		return aux(name, data)
	}
	key := visit.key
	visit.key = func(k rdbKey) error {
		if !isFullBackup { // refuse a plain Redis dump early, or its unsupported types and databases would be reported as damage
			return ErrNoFullBackup
		}
		return key(k)
	}
	err := readRDB(in, visit)
	io.Copy(io.Discard, in) // read to the end: only the checksum tells damage from a newer format; in.err keeps read errors
	switch {
	case in.err != nil:
		return in.err
	case in.check.Err() != nil:
		return ErrDamagedBackup
	case errors.Is(err, ErrUnsupported):
		return ErrUnsupported
	case err != nil && !errors.Is(err, ErrNoFullBackup):
		return ErrDamagedBackup
	case !isFullBackup:
		return ErrNoFullBackup
	}
	return nil
}

// backupReader computes the checksum of the bytes read through it, and remembers the first error other than io.EOF.
type backupReader struct {
	r     io.Reader
	check SnapshotCheck
	err   error
}

func (b *backupReader) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.r.Read(p)
	b.check.Write(p[:n])
	if err != io.EOF {
		b.err = err
	}
	return n, err
}
