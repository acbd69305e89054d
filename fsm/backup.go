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

// A full backup is a snapshot without what belongs to the cluster that wrote it: request ids, watches, blocked clients, stages.
// Its first field of its own is backupMark. That has no auxPrefix, so Restore reads the file as well.
const backupMark = "full-backup"

// Settings that clients do not see.
const (
	// BackupRecordSetting holds the outcome of the scheduled backups.
	BackupRecordSetting = "backup-record"

	// BackupRequestSetting holds the last request for a backup outside the schedule.
	BackupRequestSetting = "backup-request"

	// RestoreNoteSetting says what this cluster was restored from.
	RestoreNoteSetting = "restore-note"

	// RestoredFromSetting is the id of the first cluster whose data has come here through backups.
	RestoredFromSetting = "restored-from"
)

// backupParts lists the parts that a full backup has. A new part stays out until it is added, since it may hold a secret.
var backupParts = []string{"holdfast-version", "holdfast-index", "holdfast-clock", "holdfast-clock-set-back", "holdfast-cluster",
	settingAux, "holdfast-scripts", "holdfast-user", "holdfast-policies", "holdfast-functions", sessionsAux}

// clusterSettings say something of the cluster that has them, and nothing of its data.
var clusterSettings = []string{NodeMemorySetting, BackupRecordSetting, BackupRequestSetting, RestoreNoteSetting, MigrationSetting}

func inBackup(aux, suffix string) bool {
	if aux == settingAux && slices.Contains(clusterSettings, suffix) {
		return false
	}
	return slices.Contains(backupParts, aux)
}

// WriteBackup writes a full backup: an RDB file that also has users, settings, policies, scripts and the session index.
// Like WriteTo, it leaves the snapshot without keys.
func (s *Snapshot) WriteBackup(w io.Writer) (int64, error) { return s.writeBackup(w, false) }

func (s *Snapshot) writeBackup(w io.Writer, isBase bool) (int64, error) {
	return s.write(w, true, func(out *rdbenc.Writer) {
		out.Aux(backupMark, "1")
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

// Keys returns the number of keys in all databases. Call it before the snapshot is written.
func (s *Snapshot) Keys() (keys int) {
	for _, db := range s.dbs {
		keys += db.keys
	}
	return keys
}

// Why a backup is refused, beside ErrUnsupported and the errors of its reader.
var (
	ErrDamagedBackup = errors.New("it is truncated or corrupt")
	ErrNoFullBackup  = errors.New(`it is not a full backup: "holdfast import rdb" loads its keys`)
	ErrNoSessions    = errors.New("it has no session policy, so its sessions cannot be told from other keys")
)

// CheckBackup reads a whole full backup without keeping its keys, and counts them.
func CheckBackup(r io.Reader) (keys int, err error) {
	s := &restorer{Machine: New(), checksOnly: true}
	err = readBackup(r, rdbVisitor{aux: s.aux, key: func(rdbKey) error { keys++; return nil }})
	return keys, err
}

// LoadBackup returns the state of a full backup, as that of a cluster that has yet to form. Unless sessions is true, it
// leaves out the sessions: the keys under session policies, except those of another type and numbers.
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
			if rules == nil { // all fields precede the first key
				rules = session.Compile(s.policies().ofSessions())
			}
			if rule := rules.Match(string(k.key)); rule != nil && !isStray(&s.sessions.scanner, rule, k) {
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
		m.startPass(false) // which indexes the keys that were spared
	}
	m.Detach("")
	return m, nil
}

// finishBackup returns the machine after the end of the file.
func (s *restorer) finishBackup() (*Machine, error) {
	if err := s.finish(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamagedBackup, err)
	}
	m := New()
	m.Adopt(s.Machine)
	return m, nil
}

func isStray(scanner *scan.Scanner, rule *session.Rule, k rdbKey) bool {
	return k.foreign == "" && findUser(scanner, rule, &slot{object: newObject(k.key, k.value)}).Reason == scan.Stray
}

// readBackup is readRDB for a full backup, which must end with its checksum. Its errors quote nothing of the file, because a
// key's name may be a session id.
func readBackup(r io.Reader, visit rdbVisitor) error {
	in, marked, aux := &backupReader{r: r}, false, visit.aux
	visit.aux = func(name string, data []byte) error {
		marked = marked || name == backupMark
		return aux(name, data)
	}
	key := visit.key
	visit.key = func(k rdbKey) error {
		if !marked { // a dump of Redis, whose types and databases would pass for damage
			return ErrNoFullBackup
		}
		return key(k)
	}
	err := readRDB(in, visit)
	io.Copy(io.Discard, in) // only the checksum tells damage from a later format; in keeps the error
	switch {
	case in.err != nil:
		return in.err
	case in.check.Err() != nil:
		return ErrDamagedBackup
	case errors.Is(err, ErrUnsupported):
		return ErrUnsupported
	case err != nil && !errors.Is(err, ErrNoFullBackup):
		return ErrDamagedBackup
	case !marked:
		return ErrNoFullBackup
	}
	return nil
}

// backupReader sums what is read, and keeps the first error other than io.EOF.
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
