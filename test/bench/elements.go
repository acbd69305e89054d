package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"holdfast/test/kit/harness"
)

// collection makes the commands that fill one data type.
type collection struct {
	command  string
	elements func(i int) []string // arguments for the i-th element
	single   bool                 // a command adds only one element
}

// filled has the data types. An element has 20 bytes. In a hash it also has a value of 20 bytes, in a
// sorted set a score, and in a stream a short name. A string has its elements one after the other.
var filled = []collection{
	{command: "SET", elements: element},
	{command: "HSET", elements: func(i int) []string { return []string{fmt.Sprintf("field:%014d", i), fmt.Sprintf("value:%014d", i)} }},
	{command: "RPUSH", elements: element},
	{command: "SADD", elements: element},
	{command: "ZADD", elements: func(i int) []string {
		return []string{strconv.Itoa(i * 7919 % 1000003), fmt.Sprintf("member:%013d", i)}
	}},
	{command: "XADD", elements: func(i int) []string { return append([]string{"*", "field"}, element(i)...) }, single: true},
}

func element(i int) []string { return []string{fmt.Sprintf("element:%012d", i)} }

// measureElements fills keys of several sizes on a cluster's leader and on redis-server. It
// prints by how much used_memory has grown for each element. That includes the keys.
func measureElements(s *servers, binary, dir string, o options, out io.Writer) error {
	lead, redis, err := s.startEmpty(binary, dir, o)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "bytes per element, %d elements of 20 bytes\n\n%-8s %10s %10s %10s %8s\n", o.elements, "filled by", "elements", "holdfast", "redis", "ratio")
	for _, c := range filled {
		for _, size := range o.sizes {
			var cost [2]float64
			for i, n := range []*harness.Node{lead, redis} {
				if cost[i], err = elementCost(n, c, size, o.elements); err != nil {
					return fmt.Errorf("%s at %s: %w", c.command, n.Name, err)
				}
			}
			fmt.Fprintf(out, "%-8s %10d %10.1f %10.1f %8.2f\n", c.command, size, cost[0], cost[1], cost[0]/cost[1])
		}
	}
	return nil
}

func elementCost(n *harness.Node, c collection, size, total int) (float64, error) {
	if _, err := n.Do("FLUSHALL"); err != nil {
		return 0, err
	}
	before, err := usedMemory(n)
	if err != nil {
		return 0, err
	}
	step := min(size, 500) // elements per command
	switch {
	case c.command == "SET":
		step = size
	case c.single:
		step = 1
	}
	err = harness.Fill(n.Addr, total/step, func(i int) []string {
		first := i * step
		args := []string{c.command, fmt.Sprintf("key:%06d", first/size)}
		for k := range step {
			args = append(args, c.elements(first%size+k)...)
		}
		if c.command == "SET" {
			args = append(args[:2], strings.Join(args[2:], ""))
		}
		return args
	})
	if err != nil {
		return 0, err
	}
	after, err := usedMemory(n)
	return float64(after-before) / float64(total), err
}

// usedMemory returns a server's used_memory after a garbage collection. Raft keeps its last
// entries in memory, so small entries replace them first.
func usedMemory(n *harness.Node) (int64, error) {
	const raftCache = 512
	for range raftCache + 8 {
		if _, err := n.Do("SET", "small", "1"); err != nil {
			return 0, err
		}
	}
	for range 2 { // a sync.Pool keeps its content through one collection
		if _, err := n.Do("MEMORY", "PURGE"); err != nil {
			return 0, err
		}
	}
	info, err := n.Info("memory")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(info["used_memory"], 10, 64)
}
