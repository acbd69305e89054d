package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/cluster/internal/bus"
)

// Only the node that bootstraps a cluster loads the seed (the initial state, restored from a backup), so the other
// nodes' restore settings would have no effect: a node that was told to leave the sessions out would still serve them.
// Nodes therefore compare cluster.Config.SeedSettings until their cluster has formed. New nodes compare them with each
// other, before any of them stores something. Members also compare them with the settings of the stored seed, because
// every node may have been restarted with different ones.

var errDisagreement = errors.New("not forming a cluster")

// storedSeedLabel names the seed that the bootstrapping node has stored, in messages that otherwise list settings by node
// id.
const storedSeedLabel = "the stored data"

// Disagreement returns an error if the members and the nodes in joining differ in their restore settings, so that the
// bootstrap must not be completed. The result is meaningful only at a node that has caught up with the log, and whose
// cluster has not formed.
func (c *Coordinator) Disagreement(joining ...bus.Hello) error {
	settings := map[string]map[string]string{}
	for _, server := range c.Group.Members() {
		if said := c.Peers.LastHello(string(server.ID)); said.NodeID != "" {
			settings[said.NodeID] = said.SeedSettings()
		}
	}
	for _, h := range joining {
		settings[h.NodeID] = h.SeedSettings()
	}
	if err := c.compare(settings); err != nil {
		return err
	}
	return c.compareStored()
}

// compareNewNodes returns an error if the discovered new nodes differ from this one in their restore settings, so that
// they must not bootstrap a cluster.
func (c *Coordinator) compareNewNodes(found *discovery) error {
	settings := map[string]map[string]string{}
	for _, l := range found.newNodes {
		settings[l.Peer.NodeID] = l.Peer.SeedSettings()
	}
	return c.compare(settings)
}

// compare returns an error if this node's restore settings differ from those of other nodes, which are given by node
// id. A node that reports none, as an earlier release does, counts as different if this node has a seed. compare adds
// this node to the map.
func (c *Coordinator) compare(settings map[string]map[string]string) error {
	for _, id := range slices.Sorted(maps.Keys(settings)) {
		if settings[id] == nil && c.Seed != nil {
			return fmt.Errorf("%w, since %s runs an earlier release, which does not tell how it would restore: run the same release on all nodes",
				errDisagreement, id)
		}
	}
	settings[c.NodeID] = c.SeedSettings
	if what := differences(settings); what != "" {
		return fmt.Errorf("%w, since the nodes differ in %s: give all nodes the same", errDisagreement, what)
	}
	return nil
}

// compareStored returns an error if this node's restore settings differ from those with which the cluster's stored
// state was seeded.
func (c *Coordinator) compareStored() error {
	if c.SeedSettingsOf == nil {
		return nil
	}
	what := differences(map[string]map[string]string{c.NodeID: c.SeedSettings, storedSeedLabel: c.SeedSettingsOf(c.Machine)})
	if what != "" {
		return fmt.Errorf("%w, since it was begun with another %s: set that back, or start again with empty directories on all nodes",
			errDisagreement, what)
	}
	return nil
}

// differences takes each node's settings, and describes every setting whose value differs among the nodes that have it.
// It returns "" if none differs.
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
