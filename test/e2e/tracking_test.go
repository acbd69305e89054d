package e2e

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// cachingConn is a connection with a client-side cache, which holds the replies to DUMP.
type cachingConn struct {
	*harness.Conn
	name    string
	copies  map[string]any
	flushes int // invalidations of all keys
}

func dialCaching(t *testing.T, server *harness.Node, options string) *cachingConn {
	c := &cachingConn{Conn: suite.DialNode(t, server), name: "CLIENT TRACKING ON " + options, copies: map[string]any{}}
	c.do(t, "HELLO 3")
	c.do(t, c.name)
	return c
}

// do pipelines commands that semicolons separate, applies the invalidations that come meanwhile, and returns the last reply.
func (c *cachingConn) do(t *testing.T, pipeline string) (reply any) {
	t.Helper()
	lines := strings.Split(pipeline, ";")
	var out []byte
	for _, line := range lines {
		out = harness.AppendCommand(out, strings.Fields(line)...)
	}
	_, err := c.Write(out)
	must(t, err)
	for len(lines) > 0 {
		reply, err = c.Receive()
		if _, refused := err.(harness.Error); !refused {
			must(t, err)
		}
		if push, ok := reply.(harness.Push); ok {
			c.invalidate(push[1])
			continue
		}
		if key, ok := strings.CutPrefix(lines[0], "DUMP "); ok {
			c.copies[key] = reply
		}
		lines = lines[1:]
	}
	return reply
}

func (c *cachingConn) invalidate(keys any) {
	if keys == nil {
		clear(c.copies)
		c.flushes++
		return
	}
	for _, key := range keys.([]any) {
		delete(c.copies, key.(string))
	}
}

// ownWrites has every way in which a connection changes a key. $a and $b stand for keys, and $v for a new value.
var ownWrites = []string{
	"SET $a $v", "SET $a $v NX", "DEL $a", "GETDEL $a", "MSET $a $v $b $v", "RENAME $a $b", "COPY $a $b REPLACE", "PEXPIREAT $a 1", "DEL $a;RPUSH $a $v $v",
	"BLPOP $a 0.001", "BLMOVE $a $b LEFT LEFT 0.001", "SORT $a ALPHA STORE $b", "DUMP $a;SET $a $v", "SET $a $v;DUMP $a;SET $a 0$v", "MULTI;DUMP $a;SET $a $v;DEL $b;EXEC",
	"EVAL redis.call('SET',KEYS[1],ARGV[1]) 1 $a $v", "EVAL redis.call('SET',ARGV[1],ARGV[2]) 0 $a $v", "EVAL redis.call('SET',ARGV[1],ARGV[2]) 1 $a $b $v",
	"SWAPDB 0 1", "FLUSHDB",
}

// Once an application has the reply to its write, none of its connections to that server has an old copy, at the leader, at a
// follower and at an agent. PING collects what was sent before.
func TestOwnWritesInvalidate(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	leader, err := c.Leader()
	must(t, err)
	follower := c.Others(leader)[0]
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	key := func() string { return fmt.Sprint("k", random.IntN(4)) }
	rounds := need.Count(150, 3000)
	for _, server := range []*harness.Node{leader, follower, suite.StartAgent(t, c, 1)} {
		for _, options := range []string{"", "BCAST PREFIX k"} {
			plain := &cachingConn{Conn: suite.DialNode(t, server), name: "a plain connection", copies: map[string]any{}}
			pool := []*cachingConn{dialCaching(t, server, options), dialCaching(t, server, options)}
			kept, flushes := 0, 0
			for i := range rounds {
				pool[random.IntN(2)].do(t, "DUMP "+key())
				writer := append(pool, plain)[random.IntN(3)]
				write := strings.NewReplacer("$a", key(), "$b", key(), "$v", fmt.Sprint(i)).Replace(ownWrites[random.IntN(len(ownWrites))])
				writer.do(t, write)
				for _, reader := range pool {
					reader.do(t, "PING")
				}
				for _, reader := range pool {
					for key, copied := range reader.copies {
						if now := plain.do(t, "DUMP "+key); !reflect.DeepEqual(now, copied) {
							t.Fatalf("%s: after %s on %s, %s keeps %s as %q, which is %q", server, write, writer.name, reader.name, key, copied, now)
						}
						kept++
					}
				}
				if strings.HasPrefix(write, "FLUSHDB") || strings.HasPrefix(write, "SWAPDB") {
					flushes++
				}
			}
			if kept == 0 {
				t.Errorf("%s: no copy outlived a write", server)
			}
			// A server flushes if it lags behind a write for 100 ms, which the tests beside this one cause now and then.
			if pool[0].flushes > flushes+rounds/300 {
				need.TooSlow(t, "%s: all copies were invalidated %d times, for %d flushes", server, pool[0].flushes, flushes)
			}
			for _, reader := range pool {
				reader.do(t, "CLIENT TRACKING OFF")
			}
		}
	}
}
