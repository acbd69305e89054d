//go:build long

package system

import (
	"fmt"
	"strconv"
	"strings"
)

// workload describes the keys of an application as numbered items, each of which is a key or a group of elements. size is the
// length of an item's texts, which differs between the generations of items.
type workload struct {
	name   string
	sizes  []int
	create func(item, size int) [][]string
	change func(item, size int) []string // rewrites an item without enlarging it; nil to delete and create it
	delete func(item int) []string
}

func keyOf(item int) string { return fmt.Sprintf("session:%032d", item) }

func deleteKey(item int) []string { return []string{"DEL", keyOf(item)} }

// textOf returns a text that begins with the given numbers, and is padded to a length.
func textOf(item, element, length int) string {
	text := fmt.Sprint(item, ".", element)
	return text + strings.Repeat("-", max(0, length-len(text)))
}

// elementsOf returns a command that adds texts to a key, each after the given prefix of arguments.
func elementsOf(command, key string, item, count, size int, prefix ...string) []string {
	args := []string{command, key}
	for element := range count {
		args = append(append(args, prefix...), textOf(item, element, size))
	}
	return args
}

const (
	savedRequest    = "sessionAttr:SPRING_SECURITY_SAVED_REQUEST"
	securityContext = "sessionAttr:SPRING_SECURITY_CONTEXT"
)

var workloads = []workload{
	{
		name: "strings", sizes: []int{500, 900, 1500},
		create: func(item, size int) [][]string {
			return [][]string{{"SET", keyOf(item), textOf(item, 0, size), "EX", "7200"}}
		},
		change: func(item, size int) []string {
			return []string{"SET", keyOf(item), textOf(item, 1, size), "EX", "7200"}
		},
		delete: deleteKey,
	}, {
		name: "Spring", sizes: []int{1100, 750, 1390},
		create: func(item, size int) [][]string { // a login
			key, time := keyOf(item), textOf(item, 0, 82)
			return [][]string{
				{"HSET", key, "creationTime", time, "lastAccessedTime", time, "maxInactiveInterval", time, savedRequest, textOf(item, 0, 3500-size)},
				{"HSET", key, securityContext, textOf(item, 0, size)},
				{"HSET", key, savedRequest, ""},
				{"EXPIRE", key, "7200"},
			}
		},
		change: func(item, _ int) []string {
			return []string{"HSET", keyOf(item), "lastAccessedTime", textOf(item, 1, 82)}
		},
		delete: deleteKey,
	}, {
		name: "small collections", sizes: []int{35, 48, 64},
		create: func(item, size int) [][]string { // each shrinks to half of its elements
			key := keyOf(item)
			switch item % 3 {
			case 0:
				return [][]string{elementsOf("RPUSH", key, item, 6, 10*size), {"LTRIM", key, "0", "2"}}
			case 1:
				return [][]string{elementsOf("SADD", key, item, 16, size), {"SPOP", key, "8"}}
			}
			return [][]string{elementsOf("ZADD", key, item, 16, size, "1"), {"ZREMRANGEBYRANK", key, "0", "7"}}
		},
		change: func(item, size int) []string {
			if item%3 == 0 {
				return []string{"LSET", keyOf(item), "0", textOf(item, 1, 10*size)}
			}
			return []string{[]string{"SREM", "ZREM"}[item%3-1], keyOf(item), textOf(item, 0, size)}
		},
		delete: deleteKey,
	}, {
		name: "large collections", sizes: []int{500, 900, 1500},
		create: func(item, size int) [][]string { // each item is one element of one of two keys
			if item%2 == 0 {
				return [][]string{{"ZADD", "zset", strconv.Itoa(item), textOf(item, 0, size)}}
			}
			return [][]string{{"HSET", "hash", strconv.Itoa(item), textOf(item, 0, size)}}
		},
		delete: func(item int) []string {
			if item%2 == 0 {
				return []string{"ZREMRANGEBYSCORE", "zset", strconv.Itoa(item), strconv.Itoa(item)}
			}
			return []string{"HDEL", "hash", strconv.Itoa(item)}
		},
	},
}
