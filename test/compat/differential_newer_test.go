//go:build long

package compat

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/random"
)

// Commands and options that came after Redis 7.0 get the same replies as from a redis-server that has them.
func TestNewerRedis(t *testing.T) {
	suite.UseInstalled(t, "redis-8")
	d := newDifferential(t)
	probe := dialServers(t, 2, d.redis[0])
	names := slices.DeleteFunc(withoutPeer(), func(name string) bool {
		info, err := probe.Do([]string{"COMMAND", "INFO", name})
		return err != nil || len(info.Items[0].Items) == 0 || name == "dump" || strings.Contains(name, "|")
	})
	if !slices.Contains(names, "hexpire") {
		t.Fatal("this redis-server is older than 7.4")
	}
	t.Log("compared:", names)
	since84 := slices.Contains(names, "delex")
	names = append(names, "hset", "hmset", "hdel", "hincrby", "hgetall", "hlen", "get", "set")
	for end := d.seed + uint64(max(1, *differentialRounds/4)); d.seed < end; d.seed++ {
		ours, redis := conversation.NewMachine(), dialServers(t, d.version(), d.redis[d.version()-2])
		source := random.New(d.seed)
		for range 10 * roundCommands {
			args := source.Command()
			if !slices.Contains(names, args[0]) || hasNewOption(args) && !since84 {
				continue
			}
			ours.Clock = fsm.Millis(time.Now().UnixMilli())
			got, err := ours.Do(args)
			if err != nil {
				t.Fatal(err)
			}
			if since84 && isOrderError(args, got) || getsTwoReplies(args, got) {
				continue
			}
			want, err := redis.Do(args)
			if err != nil {
				t.Fatal(err)
			}
			d.compare(args, args, got, want)
			if d.commands++; want.Kind == '-' {
				d.refused++
			}
		}
		d.compareKeys(ours, redis, 0)
		redis.Close()
	}
}

// Valkey gives the replies that the conversation about its additions expects.
func TestValkeyAdditions(t *testing.T) {
	suite.UseInstalled(t, "valkey-9")
	script, err := conversation.Load(filepath.Join(harness.Root(), "fsm", "testdata", "valkey.txt"))
	if err != nil {
		t.Fatal(err)
	}
	script.Run(t, dialServers(t, 2, newDifferential(t).redis[0]))
}

// isOrderError reports whether a command was refused that does not follow the syntax of its page. The latest servers
// accept its options in any order and more than once, and have other texts for what they refuse.
func isOrderError(args []string, reply conversation.Value) bool {
	if args[0] == "set" {
		return hasNewOption(args) && reply.Text == "ERR syntax error"
	}
	return reply.Kind == '-' && strings.HasPrefix(reply.Text, "ERR") &&
		slices.Contains([]string{"hexpire", "hpexpire", "hexpireat", "hpexpireat", "hgetex", "hsetex"}, args[0])
}

// getsTwoReplies reports whether a SET with GET was refused for its digest. Redis 8.8 sends the old value and then the error.
func getsTwoReplies(args []string, reply conversation.Value) bool {
	return args[0] == "set" && slices.Contains(args, "GET") && strings.HasSuffix(reply.Text, "16 hexadecimal characters")
}
