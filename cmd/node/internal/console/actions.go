package console

import (
	"bufio"
	"context"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/tidwall/redcon"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

const (
	leadTimeout = 30 * time.Second
	leadRetry   = 5 * time.Second // interval for repeating the request to lead: a broadcast can be lost, and a transfer can time out
)

// moveLeader transfers leadership to the member in the parameter id, as CLUSTER FAILOVER at that member would, and
// waits until it leads.
func moveLeader(r *request) (any, error) {
	if err := r.may("cluster|failover"); err != nil {
		return nil, err
	}
	id, node := r.Form.Get("id"), r.console.Node
	canLead := func(m status.Member) bool { return m.ID == id && m.Voter && m.Reachable }
	if !slices.ContainsFunc(node.Membership().Members, canLead) {
		return nil, badRequest("%q is not a reachable voter; holdfast member list shows the ids", clip(id, 256))
	}
	ctx, cancel := context.WithTimeout(r.Context(), leadTimeout)
	defer cancel()
	var asked time.Time
	for node.Membership().LeaderID != id {
		if time.Since(asked) > leadRetry {
			node.Broadcast(ctx, append([]byte{askLead}, id...))
			asked = time.Now()
		}
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			text := "UNCERTAIN " + id + " has not taken over: see its log, or run CLUSTER FAILOVER there"
			return nil, &apiError{http.StatusServiceUnavailable, text}
		}
	}
	return object{}, nil
}

func (c *Console) lead() {
	ctx, cancel := context.WithTimeout(c.ctx, leadTimeout)
	defer cancel()
	if err := c.Node.Lead(ctx); err != nil {
		c.Log.Warn("take over leadership for the console", "error", err)
	}
}

func forgetMember(r *request) (any, error) {
	_, err := r.do("CLUSTER", "FORGET", r.Form.Get("id"))
	return object{}, err
}

// ifAuthoritative wraps an action on sessions so that it is refused while a migration makes the old Redis the
// authoritative side, and the cluster only a copy. From cluster version 4 on, the state machine also refuses such
// actions itself.
func ifAuthoritative(h handler) handler {
	return func(r *request) (any, error) {
		if r.console.isCopy() {
			return nil, fsm.ErrStale
		}
		return h(r)
	}
}

func setPolicy(r *request) (any, error) {
	if err := r.need("prefix", "kind", "value"); err != nil {
		return nil, err
	}
	_, err := r.do("POLICY", "SET", r.Form.Get("prefix"), r.Form.Get("kind"), r.Form.Get("value"))
	return object{}, err
}

func deletePolicy(r *request) (any, error) {
	if err := r.need("prefix", "kind"); err != nil {
		return nil, err
	}
	deleted, err := redis.Int(r.do("POLICY", "DEL", r.Form.Get("prefix"), r.Form.Get("kind")))
	return object{"deleted": deleted}, err
}

func liftFence(r *request) (any, error) {
	user, handle := r.Form.Get("user"), r.Form.Get("handle")
	if (user == "") == (handle == "") {
		return nil, badRequest("want either handle or user")
	}
	args := redis.Args{"UNFENCE", "HANDLE", handle}
	if user != "" {
		args = redis.Args{"UNFENCE", "USER", user}
	}
	lifted, err := redis.Int(r.do("SESSION", args...))
	return object{"lifted": lifted}, err
}

// sendBackup streams a backup, the reply to SYNC, as a download. It sets Content-Length, so that a browser does not
// mistake a truncated file for a complete one.
func sendBackup(r *request) (any, error) {
	if _, err := r.connect(); err != nil {
		return nil, err
	}
	r.pipe.left = math.MaxInt
	r.pipe.SetReadDeadline(time.Time{})
	r.pipe.Write(redcon.AppendBulkString(redcon.AppendArray(nil, 1), "SYNC"))
	in := bufio.NewReader(r.pipe)
	header, err := in.ReadString('\n')
	if err != nil {
		return nil, err
	}
	text := strings.TrimSpace(header[1:])
	length, err := strconv.ParseInt(text, 10, 64)
	if header[0] != '$' || err != nil {
		return nil, redis.Error(text)
	}
	h := r.w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", text)
	h.Set("Content-Disposition", time.Now().UTC().Format(`attachment; filename="holdfast-20060102-150405.rdb"`))
	for length > 0 && r.aborted == nil {
		http.NewResponseController(r.w).SetWriteDeadline(time.Now().Add(replyTimeout))
		var n int64
		n, r.aborted = io.CopyN(r.w, in, min(length, 1<<20))
		length -= n
	}
	return nil, nil
}
