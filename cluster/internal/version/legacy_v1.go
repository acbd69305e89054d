package version

import "holdfast/fsm"

// beforeFirstEntry returns the cluster version to assume after loading a snapshot that does not distinguish version 1
// from version 2. Until a log entry settles it, the version is 2, unless a member says that it allows only 1.
func (t *Tracker) beforeFirstEntry() fsm.Version {
	v := fsm.Version2
	for _, id := range t.Group.MemberIDs() {
		if id == t.NodeID {
			v = min(v, t.Allowed())
		} else if h := t.Peers.LastHello(id); h.NodeID != "" {
			v = min(v, h.Allows())
		}
	}
	return v
}

// canRollBack reports whether the release of the present cluster version could take over again. That of version 1 cannot,
// because it lacks the encrypted bus.
func (t *Tracker) canRollBack() bool { return t.Current() > fsm.Version1 }
