package fsm

import (
	"io"
	"strings"
)

// replayAux prefixes the extra AUX fields of a base backup, which is a full backup on which the archived log can be
// replayed. Those fields hold the parts of the state that a full backup omits. Their names do not begin with auxPrefix,
// so code that reads the file as an ordinary full backup ignores them.
const replayAux = "replay-"

// WriteBase is like WriteBackup, but writes a base backup: a full backup plus the rest of the state, so that the log
// can be replayed on top of it.
func (s *Snapshot) WriteBase(w io.Writer) (int64, error) { return s.writeBackup(w, true) }

// LoadBase reads a full backup, and reports whether WriteBase wrote it. If so, the machine has the exact state of the
// snapshot and can apply the entries that follow it. In either case, call Detach before using the machine in a new
// cluster.
func LoadBase(r io.Reader) (m *Machine, isBase bool, err error) {
	s := &restorer{Machine: New(), workers: startLoadWorkers(0, nil)}
	defer s.workers.stop()
	aux := func(name string, data []byte) error {
		name, forReplay := strings.CutPrefix(name, replayAux)
		isBase = isBase || forReplay
		return s.aux(name, data)
	}
	if err := readBackup(r, rdbVisitor{aux: aux, key: s.key, library: s.reader.add}); err != nil {
		return nil, false, err
	}
	m, err = s.finishBackup()
	return m, isBase, err
}

// Detach prepares the state for bootstrapping a new cluster, by dropping everything that a full backup omits. It
// first finishes the large revokes, so that the cluster has their whole effect. A non-empty note becomes the value of
// RestoreNoteSetting, and adds the restore to the history of sessions.
func (m *Machine) Detach(note string) {
	m.finishJobs()
	m.jobs = sessionJobs{}
	empty := New()
	for _, p := range parts {
		if !inBackup(p.aux, "") {
			p.adopt(m, &empty.state)
		}
	}
	var kept settings
	for _, s := range m.settings {
		if inBackup(settingAux, s.name) {
			kept = append(kept, s)
		}
	}
	m.settings = kept
	if _, found := m.settings.find(RestoredFromSetting); !found {
		m.settings.set(RestoredFromSetting, m.clusterID)
	}
	if note != "" {
		m.settings.set(RestoreNoteSetting, note)
		m.RecordRestore()
	}
	m.clusterID = ""
	m.countQuotas()
	m.applySettings()
}
