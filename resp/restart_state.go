package resp

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"time"
)

// connState is what a connection keeps through a restart of its agent. Other releases read it as JSON, and close the
// connection if it has a field that they do not know. A field therefore keeps its name and meaning, and a new one needs
// omitzero.
type connState struct {
	// The restarted agent takes over the connection only if its own configuration matches Listener, SocketAccess,
	// User and EmulateCluster: see connState.check.
	Listener       string
	SocketAccess   string `json:",omitzero"`
	Sentinel       bool   `json:",omitzero"`
	User           string
	EmulateCluster bool `json:",omitzero"`

	ID         int64
	Since      time.Time
	Protocol   int
	DB         uint8     `json:",omitzero"`
	Name       string    `json:",omitzero"`
	LibName    string    `json:",omitzero"`
	LibVersion string    `json:",omitzero"`
	NoEvict    bool      `json:",omitzero"`
	NoTouch    bool      `json:",omitzero"`
	ReadOnly   bool      `json:",omitzero"`
	ReplyMode  replyMode `json:",omitzero"`
	Scripts    bool      `json:",omitzero"` // the client has sent a scripting command: see conn.usesScripts
	Locks      *lockSet  `json:",omitzero"`

	Watching bool       `json:",omitzero"` // the client has sent WATCH; a restart loses watches, so its next EXEC aborts
	Multi    bool       `json:",omitzero"`
	Aborted  bool       `json:",omitzero"`
	Queued   [][][]byte `json:",omitzero"`
	Input    []byte     `json:",omitzero"` // input that was read from the socket, but not yet run
}

// isDetachable reports whether connState can hold all that the client relies on, so that the connection can be passed
// to the agent's successor. connState has no TLS session, no password and no push messages.
func (c *conn) isDetachable() bool {
	isPlain := c.nc == c.raw
	sharesLogin := c.login.authenticated && len(c.login.upstreams) == 0
	getsPushes := c.subs.sub != nil || c.redirectTarget.wanted.Load()
	losesScripts := c.usesScripts && c.env.cfg.Migrating
	return isPlain && sharesLogin && !getsPushes && !losesScripts && c.replconf == replconf{}
}

// unfinishedBytes estimates the size of the connection's connState.Queued and connState.Input.
func (c *conn) unfinishedBytes() int64 {
	size := int64(c.in.buffered() + c.ahead.input.Len())
	if c.multi != nil {
		size += c.multi.bytes
	}
	return size
}

func (c *conn) saveState() *connState {
	info := c.profile.currentInfo()
	state := &connState{
		Listener: c.listener, Sentinel: c.port == sentinelPort, User: info.user, EmulateCluster: c.env.cfg.EmulateCluster,
		ID: c.id, Since: c.since, Protocol: c.out.version, DB: c.db,
		Name: info.name, LibName: info.libName, LibVersion: info.libVersion,
		NoEvict: info.noEvict, NoTouch: info.noTouch, ReadOnly: c.readOnly, ReplyMode: c.out.mode, Scripts: c.usesScripts,
		Watching: c.watch.id != 0 || c.watch.lost,
		Locks:    c.locks.held(),
		Input:    c.in.unread(),
	}
	if isUnix(c.nc) {
		state.SocketAccess = c.env.cfg.SocketAccess
	}
	if c.multi != nil {
		state.Multi = true
		state.Aborted = c.multi.aborted
		for _, call := range c.multi.calls {
			state.Queued = append(state.Queued, call.Args)
		}
	}
	return state
}

// restoreState applies the state that a restarted agent has passed on, before the connection's first command. It queues
// an open transaction's commands again, under the current permissions and limits.
func (c *conn) restoreState(state *connState) {
	c.out.setVersion(state.Protocol)
	c.db = state.DB
	c.readOnly = state.ReadOnly
	c.usesScripts = state.Scripts
	c.watch.lost = state.Watching
	if state.Locks != nil {
		c.locks.hold(state.Locks, 0) // at once, because the time of their last renewal is unknown
	}
	c.setName([]byte(state.Name))
	c.profile.update(func(info *clientInfo) {
		info.libName, info.libVersion = state.LibName, state.LibVersion
		info.noEvict, info.noTouch = state.NoEvict, state.NoTouch
	})
	if len(state.Input) > 0 {
		// Restore the passed-on input first. Requeuing the transaction may wait for a node, and the connection would
		// meanwhile read newer input from the socket.
		c.ahead.hold(state.Input, time.Now(), 0)
	}
	if state.Multi {
		c.multi = &transaction{env: c.env, user: state.User, db: c.db, aborted: state.Aborted}
		c.out.mode = replyOff
		for _, args := range state.Queued {
			c.dispatch(args, 0)
		}
	}
	c.out.mode = state.ReplyMode
	c.updateInfo()
}

// check returns an error if an agent with these settings cannot take over the connection.
func (s *connState) check(cfg *Config, user string, listeners []net.Listener) error {
	at := slices.IndexFunc(listeners, func(l net.Listener) bool { return l.Addr().String() == s.Listener })
	switch {
	case at < 0:
		return errors.New("the agent's address has changed")
	case listeners[at].Addr().Network() == "unix" && cfg.SocketAccess != "" && s.SocketAccess != cfg.SocketAccess:
		return errors.New("the group or mode of the agent's socket has changed")
	case s.User != user:
		return errors.New("the agent's user has changed")
	case s.EmulateCluster != cfg.EmulateCluster:
		return errors.New("the agent's cluster mode has changed")
	case s.Scripts && cfg.Migrating:
		return errors.New("the source of the migration may lack the client's scripts")
	}
	return nil
}

func (s *connState) port() portKind {
	if s.Sentinel {
		return sentinelPort
	}
	return clientPort
}

func (s *connState) encode() []byte {
	text, _ := json.Marshal(s) // no field of connState can fail to marshal
	return text
}

// decodeState decodes a connState, and fails at an unknown field. The state is not nil even after an error.
func decodeState(text []byte) (*connState, error) {
	state := new(connState)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	return state, decoder.Decode(state)
}
