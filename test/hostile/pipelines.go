package hostile

import (
	"fmt"
	"strings"

	"holdfast/test/kit/harness"
)

// pipelines are commands without a script that take long together.
var pipelines = []attack{
	{name: "a pipeline of SORT", size: 30, send: plain, script: line("SORT big:list ALPHA STORE KEY")},
	{name: "a pipeline of LREM that finds nothing", size: 500, send: plain, script: line("LREM big:list 0 none")},
	{name: "a pipeline of SUNIONSTORE", size: 30, send: plain, script: line("SUNIONSTORE KEY big:set big:set")},
	{name: "a pipeline of SINTERSTORE", size: 30, send: plain, script: line("SINTERSTORE KEY big:set big:set")},
	{name: "a pipeline of ZUNIONSTORE", size: 30, send: plain, script: line("ZUNIONSTORE KEY 2 big:zset big:set")},
	{name: "a pipeline of ZRANGESTORE", size: 30, send: plain, script: line("ZRANGESTORE KEY big:zset 0 -1")},
	{name: "a pipeline of GEOSEARCHSTORE", size: 30, send: plain, script: line("GEOSEARCHSTORE KEY big:zset FROMLONLAT 1 1 BYRADIUS 30000 km STOREDIST")},
	{name: "a pipeline of BITOP", size: 500, send: plain, script: line("BITOP NOT KEY big:string")},
	{name: "SUNIONSTORE of one set 100,000 times", size: 100_000, send: plain, script: long("SUNIONSTORE KEY", " big:set")},
	{name: "BITOP of one string 100,000 times", size: 100_000, send: plain, script: long("BITOP AND KEY", " big:string")},
	{name: "PFMERGE of one count 100,000 times", size: 100_000, send: plain, script: func(n int) string {
		return "PFADD KEY a b c\nPFMERGE KEY" + strings.Repeat(" KEY", n)
	}},
	{name: "XDEL beside an entry with 300,000 fields", size: 300_000, send: plain, script: func(n int) string {
		return "XADD KEY 5-1" + strings.Repeat(" f v", n) + "\nXDEL KEY" + strings.Repeat(" 5-2", n)
	}},
	{name: "a transaction of SORT", size: 30, send: plain, script: func(n int) string {
		return "MULTI\n" + line("SORT big:list ALPHA STORE KEY")(n) + "\nEXEC"
	}},
}

// line repeats a command.
func line(command string) func(n int) string {
	return func(n int) string { return strings.TrimSuffix(strings.Repeat(command+"\n", n), "\n") }
}

// long repeats the last argument of a command.
func long(command, argument string) func(n int) string {
	return func(n int) string { return command + strings.Repeat(argument, n) }
}

// plain sends each line as a command, all in one pipeline. KEY stands for the key.
func plain(c *harness.Conn, lines, key string) (any, error) {
	var commands [][]string
	for _, command := range strings.Split(lines, "\n") {
		args := strings.Fields(command)
		for i := range args {
			if args[i] == "KEY" {
				args[i] = key
			}
		}
		commands = append(commands, args)
	}
	reply, err := last(c.Pipeline(commands...))
	return fmt.Sprint(reply), err
}
