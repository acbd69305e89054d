package version

import "holdfast/fsm"

// beforeFirstEntry is Current after a snapshot that does not tell version 1 from version 2. Until an entry does, it is 2 unless a
// member says that it allows only 1.
func (t *Tracker) beforeFirstEntry() fsm.Version {
	v := fsm.Version2
	for _, id := range t.Group.MemberIDs() {
		if id == t.NodeID {
			v = min(v, t.Allowed())
		} else if h := t.Peers.Said(id); h.NodeID != "" {
			v = min(v, h.Allows())
		}
	}
	return v
}
