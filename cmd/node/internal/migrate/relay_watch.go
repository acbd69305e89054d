package migrate

import (
	"context"
	"errors"
	"strconv"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/resp"
)

// endWatch forgets the client's WATCH with the given id, and returns the source connection reserved for it, if any.
// began reports that the Relay, and not the cluster, must finish this WATCH: it was sent either to the source, or to a
// cluster that is not authoritative anymore.
func (r *Relay) endWatch(number uint64) (c *conn, began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, began = r.watches[number]
	began = began || r.watchedAtCluster[number] && !r.isSwitched()
	delete(r.watches, number)
	delete(r.watchedAtCluster, number)
	return c, began
}

func (r *Relay) noteWatchAtCluster(number uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watchedAtCluster[number] = true
}

// watch runs a client's WATCH at the source, on a connection that stays reserved for that client. If the connection
// fails, the client still gets OK, and its EXEC aborts.
func (r *Relay) watch(ctx context.Context, number uint64, call fsm.Call) (reply fsm.Reply, err error) {
	protocol := resp.Protocol(ctx)
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	c, began := r.endWatch(number)
	if !began {
		c, err = r.admit(ctx, protocol)
	}
	if errors.Is(err, errSwitched) {
		r.noteWatchAtCluster(number)
	}
	if err != nil {
		return nil, err
	}
	reply = fsm.OK
	if c != nil {
		reply, err = r.watchOn(ctx, c, call)
		if err != nil || reply.IsError() {
			c.Close()
			c = nil
		}
		if err != nil {
			reply = fsm.OK
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches[number] = c
	return reply, nil
}

// watchOn sends a client's WATCH on c, in the client's database. It returns the first error reply, or OK.
func (r *Relay) watchOn(ctx context.Context, c *conn, call fsm.Call) (fsm.Reply, error) {
	commands := [][][]byte{append(respconn.Args("WATCH"), call.Args[2:]...)}
	switch source := r.config.Source; {
	case !source.covers(int(call.DB)):
		return r.otherDatabase(call.DB), nil
	case int(call.DB) != source.home():
		commands = [][][]byte{respconn.Args("SELECT", strconv.Itoa(int(call.DB))), commands[0], respconn.Args("SELECT", "0")}
	}
	for _, args := range commands {
		c.Add(args...)
	}
	if err := c.flush(ctx); err != nil {
		return nil, err
	}
	for range commands {
		if reply, err := c.Receive(); err != nil || reply.IsError() {
			return reply, err
		}
	}
	return fsm.OK, nil
}

func (r *Relay) unwatch(ctx context.Context, number uint64) (fsm.Reply, error) {
	c, began := r.endWatch(number)
	if !began && r.isSwitched() {
		return nil, errSwitched
	}
	if c != nil {
		if err := c.watchGate(ctx); err == nil {
			r.put(c)
		} else {
			c.Close()
		}
	}
	return fsm.OK, nil
}

// exec runs a transaction whose client has watched keys. If the gate (the source's key that admits or stops agents) has
// changed since the WATCH, the transaction aborts as if a watched key had changed.
func (r *Relay) exec(ctx context.Context, u upstream, request fsm.Request) (fsm.Reply, error) {
	c, began := r.endWatch(request.Watch)
	switch {
	case !began && r.isSwitched():
		return nil, errSwitched
	case c == nil:
		return fsm.NilArray, nil
	case r.isSwitched() || c.protocol != resp.Protocol(ctx):
		c.Close()
		return fsm.NilArray, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	replies, err := r.runAs(ctx, u, c, []fsm.Request{request})
	if errors.Is(err, errAgain) {
		return fsm.NilArray, nil
	}
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}
