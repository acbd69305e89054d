package setup

import (
	"path/filepath"
	"slices"
)

// The settings join and nodes list the hosts, but serve only to find the cluster at a start: running nodes and agents learn
// the members from the cluster. So when a host is added or dropped, the others can keep their lists while a majority of
// the listed hosts remains, because one of those then runs whenever the cluster has a majority of them.

// updateListed decides whether all hosts need the present list, and if so forgets the earlier one.
func (d *deployment) updateListed(isRestore bool) {
	remaining := 0
	for _, h := range d.Listed {
		if slices.Contains(d.Hosts, h) {
			remaining++
		}
	}
	hasMoved := slices.ContainsFunc(d.Listed, func(h host) bool { return h.isAmong(d.Hosts) && !slices.Contains(d.Hosts, h) })
	if len(d.Listed) > 0 && (isRestore || d.LockOut != nil || hasMoved || 2*remaining <= len(d.Listed)) {
		d.Listed, d.needsLists = nil, true
	}
}

// deferHostLists finds the changed folders in which nothing but the list of hosts has changed, unless all hosts need that.
func (d *deployment) deferHostLists() {
	if d.needsLists || d.Listed == nil {
		return
	}
	for _, f := range d.folders() {
		lists := []string{nodeSettingsFile, "join", "agent.conf", "nodes"}
		if slices.Contains(d.extended, f.name) {
			lists = append(lists, nodeCertFile, "names", "expiry")
		}
		isOther := func(name string) bool { return !slices.Contains(lists, name) }
		isEdited := func(path string) bool { return filepath.Dir(path) == f.name }
		hasOtherChanges := slices.ContainsFunc(d.affected[f.name], isOther) || slices.ContainsFunc(d.reedited, isEdited)
		hasNewList := slices.Contains(d.affected[f.name], "join") || slices.Contains(d.affected[f.name], "nodes")
		if f.manifest != "" && hasNewList && !hasOtherChanges {
			d.Deferred = append(d.Deferred, f.name)
		}
	}
}

// isNeeded reports whether a folder's hosts need it now.
func (r *report) isNeeded(folder string) bool {
	return r.needsLists || r.HasChanged(folder) && !slices.Contains(r.Deferred, folder)
}
