package main

import (
	"fmt"
	"strconv"
	"time"

	"holdfast/test/kit/harness"
)

const (
	cached     = 4000 // keys that fit
	accessRate = 2000 // accesses per second to one cache
	groupSize  = 40   // accesses in one pipeline
)

// cache is a server or a cluster with room for about as many keys as cached says.
type cache struct {
	nodes []*harness.Node
	used  string // field of INFO that maxmemory is compared with
	conns []*harness.Conn
	limit int64 // maxmemory
}

// result is what a cache did under one policy.
type result struct {
	hitRate float64
	keys    int64 // at the end
}

// open connects to all nodes. Then it stores as many keys as shall fit, and sets maxmemory to what
// they take.
func (c *cache) open() error {
	for _, n := range c.nodes {
		conn, err := n.Dial()
		if err != nil {
			return err
		}
		c.conns = append(c.conns, conn)
	}
	if err := c.fill(); err != nil {
		return err
	}
	info, err := c.nodes[0].Info("memory")
	if err != nil {
		return err
	}
	used, err := strconv.ParseInt(info[c.used], 10, 64)
	if err != nil {
		return fmt.Errorf("%s: %w", c.used, err)
	}
	return c.grow(used)
}

// grow changes maxmemory.
func (c *cache) grow(bytes int64) error {
	c.limit += bytes
	_, err := c.conns[0].Do("CONFIG", "SET", "maxmemory", strconv.FormatInt(c.limit, 10))
	return err
}

// fill stores as many keys as shall fit. Popular and unpopular keys are among them.
func (c *cache) fill() error {
	if _, err := c.conns[0].Do("FLUSHALL"); err != nil {
		return err
	}
	return harness.Fill(c.nodes[0].Addr, cached, func(i int) []string { return store(i * names / cached) })
}

// run sends a workload to the cache at a constant rate. The first third does not count, because the
// keys of fill have to go first.
func (c *cache) run(w workload, policy string, duration time.Duration) (r result, err error) {
	if _, err := c.conns[0].Do("CONFIG", "SET", "maxmemory-policy", policy); err != nil {
		return r, err
	}
	if err := c.fill(); err != nil {
		return r, err
	}
	total := int(duration.Seconds() * accessRate)
	source := newAccesses(w, total)
	hits, counted := 0, 0
	for begun, done := time.Now(), 0; done < total; done += groupSize {
		time.Sleep(time.Duration(done)*time.Second/accessRate - time.Since(begun))
		keys := source.next(groupSize)
		found, err := access(c.conns[done/groupSize%len(c.conns)], keys)
		if err != nil {
			return r, err
		}
		for i, key := range keys {
			if done < total/3 || key >= names { // a key that is used once cannot be found
				continue
			}
			counted++
			if found[i] {
				hits++
			}
		}
	}
	r.hitRate = float64(hits) / float64(counted)
	keys, err := c.conns[0].Do("DBSIZE")
	r.keys, _ = keys.(int64)
	return r, err
}

// access reads keys, as an application does with a cache. It stores those that it does not find.
func access(conn *harness.Conn, keys []int) (found []bool, err error) {
	var gets, sets [][]string
	for _, key := range keys {
		gets = append(gets, []string{"GET", store(key)[1]})
	}
	replies, err := conn.Pipeline(gets...)
	if err != nil {
		return nil, err
	}
	for i, reply := range replies {
		found = append(found, reply != nil)
		if reply == nil {
			sets = append(sets, store(keys[i]))
		}
	}
	stored, err := conn.Pipeline(sets...)
	for _, reply := range append(replies, stored...) {
		if refusal, ok := reply.(harness.Error); ok {
			return nil, refusal
		}
	}
	return found, err
}

// store returns the command that stores a key. Most keys have a TTL, from one hour to ten. The volatile
// policies delete only those.
func store(key int) []string {
	command := setKey(key)
	if key%100 < 95 || key >= names {
		command = append(command, "EX", strconv.Itoa(3600+key*7919%32400))
	}
	return command
}

func (c *cache) close() {
	for _, conn := range c.conns {
		conn.Close()
	}
}
