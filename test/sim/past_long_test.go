//go:build long

package sim

import (
	"strings"
	"testing"
	"time"
)

// A follower that restarts with a full disk never catches up. Its clients are served all the same, and so are the commands
// with which their libraries connect: ioredis, for one, sends nothing else until INFO says loading:0.
func TestRestartWithFullDiskServesClients(t *testing.T) {
	inReplayingWorld(t, 3, func(w *world) {
		h := w.others(w.leader())[0]
		admin := dialSoon(w.leader())
		defer admin.close()
		h.wantReply(admin, "OK", "CONFIG SET acllog-max-len 7")
		h.kill(false)
		h.wantReply(admin, "OK", "CONFIG SET acllog-max-len 8")
		h.wantReply(admin, "OK", "MSET a 1 b 2")
		for range 40 {
			admin.do("SET", "large", strings.Repeat("x", 1<<20))
		}
		w.network.SetSlow(20 * time.Millisecond)
		h.run()
		c := dialSoon(h)
		defer c.close()
		h.setFull(true)
		time.Sleep(30 * time.Second)
		h.wantReply(c, "\nloading:0\r\nasync_loading:1", "INFO")
		h.wantReply(c, "db0:keys=3,", "INFO keyspace")
		h.wantReply(c, "8", "CONFIG GET acllog-max-len")
		h.wantReply(c, "OK", "SET c 3")
		h.wantReply(admin, "OK", "CONFIG SET acllog-max-len 9")
		time.Sleep(time.Second)
		h.wantReply(c, "db0:keys=4,", "INFO")
		h.wantReply(c, "9", "CONFIG GET acllog-max-len")
		h.setFull(false)
		w.Ready()
		h.wantReply(c, "\nloading:0\r\nasync_loading:0", "INFO")
	})
}
