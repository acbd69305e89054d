package main

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/test/kit/harness"
)

const (
	collections = 1000 // of each type
	elements    = 100  // of each collection

	// typeShare is the share of Redis's rate that a command should reach. Writes are compared with
	// appendfsync always, reads with Redis in memory.
	typeShare = 1.0 / 3

	random = "__rand_int__" // redis-benchmark replaces this with twelve digits, a number below collections
)

// typed is a command of a data type for redis-benchmark.
type typed struct {
	name  string // args[0]
	args  []string
	reads bool
}

// typedCommands are the main commands of each type. Writes leave the size of the collections about
// the same.
var typedCommands = []typed{
	write("INCR counter:" + random),
	write("EXPIRE hash:" + random + " 1000"),
	read("MGET counter:" + random + " counter:" + random + " counter:" + random + " counter:" + random),
	write("HSET hash:" + random + " field:000000000042 a-value-of-twenty-by"),
	write("HINCRBY hash:" + random + " count 1"),
	read("HGET hash:" + random + " field:000000000042"),
	read("HGETALL hash:" + random),
	write("LPUSH list:" + random + " a-value-of-twenty-by"),
	write("RPOP list:" + random),
	write("RPOPLPUSH list:" + random + " list:" + random),
	read("LRANGE list:" + random + " 0 9"),
	read("LINDEX list:" + random + " 20"),
	write("SADD set:" + random + " element:" + random),
	write("SREM set:" + random + " element:" + random),
	read("SISMEMBER set:" + random + " element:000000000042"),
	read("SINTERCARD 2 set:" + random + " set:" + random),
	write("ZADD zset:" + random + " " + random + " element:000000000042"),
	write("ZINCRBY zset:" + random + " 1 element:000000000042"),
	read("ZSCORE zset:" + random + " element:000000000042"),
	read("ZRANK zset:" + random + " element:000000000042"),
	read("ZRANGE zset:" + random + " 0 9"),
	write("SETBIT bits:" + random + " 1042 1"),
	read("BITCOUNT bits:" + random),
	write("XADD stream:" + random + " MAXLEN ~ 100 * field a-value-of-twenty-by"),
	write("XREADGROUP GROUP workers one COUNT 1 STREAMS stream:" + random + " >"),
	read("XREAD COUNT 10 STREAMS stream:" + random + " 0"),
	read("XRANGE stream:" + random + " - + COUNT 10"),
	write("PFADD visitors:" + random + " element:" + random),
	read("PFCOUNT visitors:" + random),
	write("GEOADD places:" + random + " 13.361389 38.115556 element:000000000042"),
	read("GEOSEARCH places:" + random + " FROMLONLAT 15 37 BYRADIUS 100 km COUNT 10"),
	write("EVAL return(redis.call('incr',KEYS[1])) 1 counter:" + random),
	write("FCALL increment 1 counter:" + random),
	read("PUBLISH channel a-value-of-twenty-by"),
}

func write(line string) typed {
	args := strings.Fields(line)
	return typed{name: args[0], args: args}
}

// read is for commands that do not need the disk.
func read(line string) typed {
	t := write(line)
	t.reads = true
	return t
}

func typedCommand(name string) (typed, bool) {
	i := slices.IndexFunc(typedCommands, func(t typed) bool { return t.name == name })
	if i < 0 {
		return typed{}, false
	}
	return typedCommands[i], true
}

func typeLoads() (loads []load) {
	for _, t := range typedCommands {
		loads = append(loads, load{t.name, 50, 16, 0})
	}
	return loads
}

// fillTypes makes the collections that the commands use, and the function.
func fillTypes(addr string) error {
	const (
		library = "#!lua name=bench\nredis.register_function('increment', function(keys) return redis.call('INCR', keys[1]) end)"
		stream  = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'field', 'a-value-of-twenty-by') end redis.call('XGROUP', 'CREATE', KEYS[1], 'workers', 0)"
	)
	makers := []func(key string) []string{
		func(string) []string { return []string{"FUNCTION", "LOAD", "REPLACE", library} },
		func(key string) []string { return []string{"EVAL", stream, "1", "stream:" + key, fmt.Sprint(elements)} },
		func(key string) []string { return []string{"SET", "counter:" + key, "1"} },
		func(key string) []string { return []string{"SETBIT", "bits:" + key, "8191", "1"} },
		filling("HSET hash:", func(i int) string { return fmt.Sprintf("field:%012d a-value-of-twenty-by", i) }),
		filling("RPUSH list:", func(int) string { return "a-value-of-twenty-by" }),
		filling("SADD set:", func(i int) string { return fmt.Sprintf("element:%012d", i) }),
		filling("PFADD visitors:", func(i int) string { return fmt.Sprintf("element:%012d", i) }),
		filling("ZADD zset:", func(i int) string { return fmt.Sprintf("%d element:%012d", i, i) }),
		filling("GEOADD places:", func(i int) string { return fmt.Sprintf("%f 37 element:%012d", 14+float64(i)/50, i) }),
	}
	return harness.Fill(addr, collections*len(makers), func(i int) []string {
		return makers[i%len(makers)](fmt.Sprintf("%012d", i/len(makers)))
	})
}

// filling makes a command that fills a whole collection.
func filling(command string, element func(i int) string) func(key string) []string {
	return func(key string) []string {
		args := strings.Fields(command + key)
		for i := range elements {
			args = append(args, strings.Fields(element(i))...)
		}
		return args
	}
}
