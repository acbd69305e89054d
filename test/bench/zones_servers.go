package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/test/internal/delay"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// world has the servers of --zones in one setting. Every connection between two hosts passes a proxy, also within a zone,
// so that all stores pay for the proxies alike. An application and its agent share a host. On loopback there are no proxies.
type world struct {
	servers // agents are by the node in whose zone they are
	setting
	o options

	proxies    []*delay.Proxy
	disks      []*delay.Disk
	redisAddrs map[target][zoneCount]string // as seen from each zone
	clients    map[route]pool
	placed     []placement           // of each cluster, as settle has found it
	moves      int                   // runs during which a leader or an agent has moved
	rates      map[zoneTrial]float64 // on loopback, of the last run
}

// start starts the clusters with their agents, and each Redis that a trial needs.
func (w *world) start(binary, dir string) (err error) {
	w.dir, w.redis, w.agents = dir, map[target]*harness.Node{}, map[*harness.Node]*harness.Node{}
	w.redisAddrs, w.clients, w.rates = map[target][zoneCount]string{}, map[route]pool{}, map[zoneTrial]float64{}
	err = w.useTLS(dir, &w.o)
	if err != nil {
		return err
	}
	err = w.startZonedCluster(&w.cluster, binary, "present")
	if err == nil && w.o.before != "" {
		err = w.startZonedCluster(&w.second, w.o.before, "before")
	}
	for _, t := range w.o.trials(w.setting) {
		if err == nil && t.store.redis != "" && w.redis[t.store.redis] == nil {
			err = w.startRedis(t.store)
		}
	}
	return err
}

func (w *world) close() {
	for _, c := range w.clients {
		c.close()
	}
	w.servers.close()
	for _, d := range w.disks {
		d.Close()
	}
	for _, p := range w.proxies {
		p.Close()
	}
}

// wire returns an address that leads to another, from the same zone for the connections that are near.
func (w *world) wire(to string, near func(net.Conn) (bool, error)) (string, error) {
	if w.roundTrip == 0 {
		return to, nil
	}
	p, err := delay.Listen(to, func(client net.Conn) (time.Duration, error) {
		isNear, err := near(client)
		if isNear {
			return 0, err
		}
		return w.roundTrip / 2, err
	})
	if err != nil {
		return "", err
	}
	w.proxies = append(w.proxies, p)
	return p.Addr, nil
}

func sameZone(net.Conn) (bool, error)  { return true, nil }
func otherZone(net.Conn) (bool, error) { return false, nil }

// wires returns the addresses of a server in the first zone, as seen from each.
func (w *world) wires(to string) ([zoneCount]string, error) {
	near, nearErr := w.wire(to, sameZone)
	far, farErr := w.wire(to, otherZone)
	return [...]string{near, far, far}, errors.Join(nearErr, farErr)
}

// startZonedCluster starts a node and an agent in each zone. A node announces one address to all agents, so its proxy tells
// the agent of its own zone by the process.
func (w *world) startZonedCluster(into **harness.Cluster, binary, name string) error {
	dir := filepath.Join(w.dir, name)
	flags, err := w.nodeFlags(dir)
	if err != nil {
		return err
	}
	c, err := harness.New(harness.Config{Binary: binary, Dir: dir, Flags: flags})
	if err != nil {
		return err
	}
	*into = c
	var neighbours [zoneCount]atomic.Pointer[harness.Node]
	var buses, addrs []string
	for i, n := range c.Nodes {
		bus, busErr := w.wire(n.Bus, otherZone)
		addr, addrErr := w.wire(n.Addr, func(client net.Conn) (bool, error) { return delay.OpenedBy(client, neighbours[i].Load().PID()) })
		if busErr != nil || addrErr != nil {
			return errors.Join(busErr, addrErr)
		}
		buses, addrs = append(buses, bus), append(addrs, addr)
	}
	for i, n := range c.Nodes {
		n.Flags[slices.Index(n.Flags, "--join")+1] = strings.Join(buses, ",")
		n.Flags = append(n.Flags, "--advertise", buses[i], "--announce", addrs[i])
		listen := fmt.Sprintf("127.0.0.1:%d", c.Base+9-i) // the ports that the harness leaves to agents
		w.agents[n] = w.newAgent(binary, n.Dir+".agent", listen, addrs...)
		neighbours[i].Store(w.agents[n])
		err = errors.Join(err, os.MkdirAll(w.agents[n].Dir, 0o700))
	}
	if err != nil {
		return err
	}
	err = w.startNodes(c)
	for _, n := range c.Nodes {
		if err == nil {
			err = errors.Join(w.agents[n].Start(), w.agents[n].WaitServing(wait.Timeout))
		}
	}
	return err
}

// nodeFlags returns the flags for the cluster in a directory.
func (w *world) nodeFlags(dir string) ([]string, error) {
	if !w.o.archive {
		return w.o.flags, nil
	}
	err := os.MkdirAll(dir, 0o700)
	if err != nil {
		return nil, err
	}
	flags, err := archiveFlags(dir)
	return slices.Concat(w.o.flags, flags), err
}

// startNodes starts a cluster on the disks of the setting.
func (w *world) startNodes(c *harness.Cluster) error {
	if w.fsync == 0 {
		return c.Start()
	}
	disk, err := delay.OpenDisk(w.fsync, c.Start)
	if err != nil {
		return err
	}
	w.disks = append(w.disks, disk)
	return nil
}

// clusters returns the cluster of the present build, and that of --before if there is one.
func (w *world) clusters() []*harness.Cluster {
	if w.second == nil {
		return []*harness.Cluster{w.cluster}
	}
	return []*harness.Cluster{w.cluster, w.second}
}

// build returns the index of a store's cluster in clusters.
func (s zoneStore) build() int {
	if s.before {
		return 1
	}
	return 0
}

// processes returns the nodes and agents of a store, or its Redis with any replicas.
func (w *world) processes(s zoneStore) (all []*harness.Node) {
	switch {
	case s == durableRedis:
		return []*harness.Node{w.redis[s.redis], w.redis[replicas[0]], w.redis[replicas[1]]}
	case s.redis != "":
		return []*harness.Node{w.redis[s.redis]}
	}
	for _, n := range w.clusters()[s.build()].Nodes {
		all = append(all, n, w.agents[n])
	}
	return all
}

// addr returns where the application of a zone connects.
func (w *world) addr(s zoneStore, zone int) string {
	if s.redis != "" {
		return w.redisAddrs[s.redis][zone]
	}
	return w.agents[w.placed[s.build()].nodes[zone]].Addr
}
