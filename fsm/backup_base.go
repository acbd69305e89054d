package fsm

import (
	"io"
	"strings"
)

// A base is a full backup on which the log can be replayed. So it also has the parts that a full backup leaves out, under
// names that begin with replayAux. Those have no auxPrefix, and whoever reads the file as a full backup ignores them.
const replayAux = "replay-"

// WriteBase is WriteBackup for a base.
func (s *Snapshot) WriteBase(w io.Writer) (int64, error) { return s.writeBackup(w, true) }

// LoadBase reads a full backup. If it is a base, the machine has the very state of the snapshot, and can apply the entries
// that follow it. In either case Detach must precede its use in a new cluster.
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

// Detach makes the state that of a cluster that has yet to form, by dropping what a full backup leaves out. note becomes the
// value of RestoreNoteSetting.
func (m *Machine) Detach(note string) {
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
		m.settings.set(RestoredFromSetting, m.formed)
	}
	if note != "" {
		m.settings.set(RestoreNoteSetting, note)
	}
	m.formed = ""
	m.countQuotas()
	m.applySettings()
}
