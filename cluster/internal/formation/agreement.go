package formation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/cluster/internal/bus"
)

// Only the founder loads the seed, so the settings of all other nodes would be without effect: one that is to leave the
// sessions out would serve them. Therefore nodes compare cluster.Config.SeedSettings until their cluster has formed. New nodes
// compare them with each other, before any of them stores something. Members also compare them with those of the founder's
// seed, since every node may have been restarted with others.

var errDisagreement = errors.New("not forming a cluster")

// firstState stands among the ids of nodes for what the founder has stored.
const firstState = "the stored data"

// Disagreement returns why the members, with the nodes that ask to join them, must not complete their cluster, or nil. It
// counts only at a node that has caught up, and whose cluster has not formed.
func (f *Formation) Disagreement(joining ...bus.Hello) error {
	settings := map[string]map[string]string{}
	for _, server := range f.Group.Members() {
		if said := f.Peers.Said(string(server.ID)); said.NodeID != "" {
			settings[said.NodeID] = said.SeedSettings()
		}
	}
	for _, h := range joining {
		settings[h.NodeID] = h.SeedSettings()
	}
	if err := f.compare(settings); err != nil {
		return err
	}
	return f.compareStored()
}

// compareNewNodes returns why the new nodes must not found a cluster, or nil.
func (f *Formation) compareNewNodes(found *discovery) error {
	settings := map[string]map[string]string{}
	for _, l := range found.newNodes {
		settings[l.Peer.NodeID] = l.Peer.SeedSettings()
	}
	return f.compare(settings)
}

// compare compares this node's settings with those of others, by their ids.
func (f *Formation) compare(settings map[string]map[string]string) error {
	for _, id := range slices.Sorted(maps.Keys(settings)) {
		if settings[id] == nil && f.Seed != nil {
			return fmt.Errorf("%w, since %s runs an earlier release, which does not tell how it would restore: run the same release on all nodes",
				errDisagreement, id)
		}
	}
	settings[f.NodeID] = f.SeedSettings
	if what := differences(settings); what != "" {
		return fmt.Errorf("%w, since the nodes differ in %s: give all nodes the same", errDisagreement, what)
	}
	return nil
}

// compareStored compares this node's settings with those that the cluster has begun with.
func (f *Formation) compareStored() error {
	if f.SeedSettingsOf == nil {
		return nil
	}
	what := differences(map[string]map[string]string{f.NodeID: f.SeedSettings, firstState: f.SeedSettingsOf(f.Machine)})
	if what != "" {
		return fmt.Errorf("%w, since it was begun with another %s: set that back, or start again with empty directories on all nodes",
			errDisagreement, what)
	}
	return nil
}

// differences names each setting that differs among those who have it, with their values. It returns "" if there is none.
func differences(settings map[string]map[string]string) string {
	distinct, holders := map[string][]string{}, map[string][]string{}
	for _, who := range slices.Sorted(maps.Keys(settings)) {
		for name, value := range settings[who] {
			if !slices.Contains(distinct[name], value) {
				distinct[name] = append(distinct[name], value)
			}
			holders[name] = append(holders[name], who+" has "+cmp.Or(value, "none"))
		}
	}
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(distinct)) {
		if len(distinct[name]) > 1 {
			texts = append(texts, fmt.Sprintf("--%s (%s)", name, strings.Join(holders[name], ", ")))
		}
	}
	return strings.Join(texts, " and ")
}
