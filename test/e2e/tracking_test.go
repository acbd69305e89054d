package e2e

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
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
	return c.receive(t, lines...)
}

// receive is the part of do that follows the sending.
func (c *cachingConn) receive(t *testing.T, lines ...string) (reply any) {
	t.Helper()
	for len(lines) > 0 {
		var err error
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

// With NOLOOP, of two clients that race for a lock only the loser hears that it was taken, although both have sent the same command.
func TestNoLoopInRace(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	leader, err := c.Leader()
	must(t, err)
	for s, server := range []*harness.Node{leader, c.Others(leader)[0], suite.StartAgent(t, c, 1)} {
		rivals := []*cachingConn{dialCaching(t, server, "NOLOOP"), dialCaching(t, server, "NOLOOP BCAST")}
		for i := range need.Count(30, 1000) {
			lock := fmt.Sprint("lock", s, "-", i)
			for _, rival := range rivals {
				rival.flushes = 0
				rival.do(t, "DUMP "+lock)
			}
			slices.Reverse(rivals)
			take := "SETNX " + lock + " 1"
			for _, rival := range rivals {
				must(t, rival.Send(strings.Fields(take)...))
			}
			replies := []any{rivals[0].receive(t, take), rivals[1].receive(t, take)}
			for k, rival := range rivals {
				rival.do(t, "PING")
				won := replies[k] == int64(1)
				_, keeps := rival.copies[lock]
				if keeps != won && (keeps || rival.flushes == 0) { // a server that lags flushes
					t.Fatalf("%s, %s: has won %v, keeps its copy %v", server, rival.name, won, keeps)
				}
			}
		}
	}
}
