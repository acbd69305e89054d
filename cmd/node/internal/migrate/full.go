package migrate

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
)

// fullScript is a Lua script that replaces WATCH and MULTI at a source that has reached maxmemory. In that state Redis
// 7.0 queues no command in a transaction, and later versions queue none that may need memory, such as the SADD to the
// set of changed keys. A script that has already written may continue to write, so this script begins by deleting a
// nonexistent key.
//
// KEYS are the gate key and that nonexistent key. ARGV are the expected gate value, the number of leading commands that
// must succeed, and then each command preceded by its number of words. The reply has the form of the reply to EXEC.
const fullScript = `
if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return false end
redis.call('DEL', KEYS[2])
local replies, at = {}, 3
while at <= #ARGV do
  local run, last = #replies < tonumber(ARGV[2]) and redis.call or redis.pcall, at + ARGV[at]
  replies[#replies + 1] = run(unpack(ARGV, at + 1, last))
  at = last + 1
end
return replies`

// maxScriptWords limits the words of a command that runs through fullScript. It is slightly below what Lua's unpack
// accepts.
const maxScriptWords = 7000

// asScript returns the EVAL of fullScript that runs commands only if the gate equals g. The argument first is the
// number of leading commands that must succeed for the rest to run.
func asScript(g gate, first int, commands [][][]byte) [][]byte {
	eval := respconn.Args("EVAL", fullScript, "2", gateKey, probeKey, g.String(), strconv.Itoa(first))
	for _, args := range commands {
		eval = append(eval, []byte(strconv.Itoa(len(args))))
		eval = append(eval, args...)
	}
	return eval
}

// plainReplies lists common commands whose replies are identical in RESP2 and RESP3. Only these run through fullScript
// for a RESP3 client, because a script cannot pass RESP3 replies on faithfully: a null would truncate the script's
// array.
var plainReplies = strings.Fields(`DEL UNLINK GETDEL GETEX EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST HDEL HGETDEL SREM ZREM ZREMRANGEBYSCORE
	ZREMRANGEBYRANK LPOP RPOP LREM LTRIM XDEL XACK XTRIM RENAME GET MGET HGET HMGET EXISTS TTL PTTL`)

// fitsScript reports whether a client's command may run through fullScript: Redis itself must serve the command at
// maxmemory, and the script must not alter its reply.
func fitsScript(call fsm.Call, protocol int) bool {
	cmd, err := fsm.Lookup(call.Args)
	if err != nil || len(call.Args) > maxScriptWords {
		return false
	}
	if cmd.Flags&(fsm.DenyOOM|fsm.NoScript) != 0 || cmd.Group == "scripting" || cmd.MayWait(call.Args) {
		return false
	}
	return protocol == 2 || slices.Contains(plainReplies, cmd.Name)
}

// isPlainRead reports whether a request is a single non-blocking read, which gives the same result outside a
// transaction.
func isPlainRead(r fsm.Request) bool {
	cmd, err := fsm.Lookup(r.Calls[0].Args)
	return err == nil && !r.Multi && cmd.Group != "pubsub" && !cmd.Writes(r.Calls[0].Args) && !cmd.MayWait(r.Calls[0].Args)
}

// evaluate replaces conn.transact at a source that has reached maxmemory, by running commands through fullScript. The
// argument first is the number of leading commands that must succeed for the rest to run.
func (c *conn) evaluate(ctx context.Context, first int, commands [][][]byte) (fsm.Reply, error) {
	replies, err := c.pipeline(ctx, [][][]byte{asScript(c.gate, first, commands)})
	if len(replies) == 0 {
		return nil, err
	}
	return replies[0], err
}

// readUnguarded replaces conn.transact for reads at a source that has reached maxmemory. It runs the reads without a
// transaction and checks the gate afterwards. If the gate has changed, it discards the replies and returns a null
// array, like an aborted EXEC.
func (c *conn) readUnguarded(ctx context.Context, commands [][][]byte) (fsm.Reply, error) {
	expected := c.gate
	replies, err := c.pipeline(ctx, commands)
	switch {
	case err != nil:
		return nil, err
	case c.gate != expected:
		return fsm.NilArray, nil
	}
	var b fsm.Builder
	b.Array(len(replies))
	for _, reply := range replies {
		b.Append(reply)
	}
	return b.Reply(), nil
}
