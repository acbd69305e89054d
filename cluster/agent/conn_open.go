package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"holdfast/cluster/internal/idletimeout"
	"holdfast/cluster/outbox"
	"holdfast/cluster/respconn"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
	"holdfast/internal/infotext"
	"holdfast/internal/starttls"
)

// welcome is a node's answer to AGENT OPEN, with what the agent derives from it.
type welcome struct {
	agentproto.Welcome
	user      *fsm.User     // the connection's ACL user, parsed from ACLLine
	members   int           // number of cluster members, counted before nodes.learn drops unusable addresses
	roundTrip time.Duration // how long the agent waited for this answer
}

// loginTimeout is the timeout of AUTH. A node answers a wrong password up to five seconds late, and a right one up to a
// second late if many wrong ones have come from this host: see package loginthrottle in resp.
const loginTimeout = 6 * time.Second

// dial connects to a node, logs in, and learns the node's cluster. With forMonitor, the connection is for health checks
// and gets no keepalives, because a check measures how fast the node itself answers. authTimeout is the timeout of AUTH
// on a connection without keepalives.
func (a *Agent) dial(ctx context.Context, n *node, who login, forMonitor bool, authTimeout time.Duration) (*conn, error) {
	return a.openConn(ctx, n, !forMonitor, func(c *conn) error { return a.introduce(c, who, authTimeout) })
}

// introduce logs in on a connection that the node has greeted, names the connection, and learns the node's cluster.
func (a *Agent) introduce(c *conn, who login, authTimeout time.Duration) error {
	if err := a.logIn(c, who, authTimeout); err != nil {
		return err
	}
	if _, err := a.open(c, "CLIENT", "SETNAME", a.config.Name); err != nil { // ignore a refusal: not every user may set a name
		return err
	}
	return c.identify()
}

// openConn connects to a node within the dialBudget, sends AGENT PULSE, and calls begin with the connection. It gives
// up when the agent leaves the node. With an error it also returns the closed connection, if there was one, which holds
// what the node has reported so far.
func (a *Agent) openConn(ctx context.Context, n *node, keepalives bool, begin func(*conn) error) (*conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.used, cancel)()
	attempt := a.nodes.dials.begin(ctx, n.address)
	if attempt == nil {
		return nil, linkError{ctx.Err()}
	}
	timeout := a.openTimeout(n)
	c, err := a.dialNode(n, timeout)
	if err != nil {
		attempt.end(err, false, false)
		return nil, err
	}
	c.idleTimeout = attempt.connected(a.nodes.timeout(timeout), a.nodes.inUse(n))
	stop := context.AfterFunc(ctx, func() { c.socket.Close() })
	if a.config.StartTLS && a.config.TLS == nil {
		err = c.offerTLS()
	}
	if err == nil {
		err = c.greet(keepalives, agentproto.Keepalive{Process: a.process(), Client: agentproto.ClientOf(ctx), Trouble: a.complaint()})
	}
	if err == nil {
		attempt.greeted(c.runID)
		err = begin(c)
	}
	if stillOpen := stop(); !stillOpen && err == nil {
		err = linkError{ctx.Err()}
	}
	attempt.end(err, c.socket.HasRead(), ctx.Err() != nil)
	if err != nil {
		c.Close()
	}
	return c, err
}

func (a *Agent) process() agentproto.Process {
	return agentproto.Process{Host: a.config.Host, Port: a.config.Port, Release: a.config.Release}
}

// dialNode opens a TCP connection to a node. The TLS handshake happens with the first request. Only the first
// connection resolves the node's name, so later ones do not wait for a slow DNS server, and reach the same node if the
// name has several addresses.
func (a *Agent) dialNode(n *node, timeout time.Duration) (*conn, error) {
	nc, err := a.dialTCP(*cmp.Or(n.endpoint.Load(), &n.address), n.distance(), timeout)
	if err != nil {
		err = dialError(err)
		if err == errNoSlot {
			a.starved.Store(time.Now().UnixNano())
		}
		return nil, err
	}
	a.starved.Store(0)
	if remote, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		n.endpoint.CompareAndSwap(nil, new(remote.String()))
	}
	c := &conn{socket: &idletimeout.Conn{Conn: nc}, node: n}
	nc = c.socket
	if a.config.TLS != nil {
		config := a.config.TLS(n.address)
		if a.complaint() == status.CertificateRefused {
			config = config.Clone()
			config.NextProtos = []string{a.process().Offer()}
		}
		a.roots.Store(config.RootCAs)
		c.trust = &nodeTrust{agent: a, secure: tls.Client(nc, config), began: time.Now(), roots: config.RootCAs}
		nc = c.trust.secure
	}
	c.resp = respconn.New(nc)
	return c, nil
}

// offerTLS encrypts a new connection if the node agrees.
func (c *conn) offerTLS() error {
	c.socket.SetIdleTimeout(c.idleTimeout)
	nc, err := starttls.OfferRESP(c.socket)
	if refusal, ok := err.(starttls.Refusal); ok {
		return decodeError(fsm.Reply("-" + refusal + "\r\n"))
	}
	if err == starttls.ErrForeign {
		err = respconn.ErrMalformed
	}
	if err != nil {
		return broken(err)
	}
	c.resp = respconn.New(nc)
	return nil
}

// greet sends AGENT PULSE, the first request on a connection, which asks for keepalives and needs no login. A node of
// agent protocol 1 answers with an error, which greet accepts as a sign that the node is alive.
func (c *conn) greet(keepalives bool, keepalive agentproto.Keepalive) error {
	if keepalives {
		keepalive.Interval = keepaliveInterval
	}
	begun := time.Now()
	runID, err := c.ask(agentproto.NameKeepalive, keepalive.Encode())
	c.greetingTime = time.Since(begun)
	if err != errMaxClients && errcode.Has(err, "ERR", "NOAUTH") {
		return nil
	}
	c.runID, c.keepalives = string(runID), keepalives
	return err
}

// login holds the credentials and the ticket with which a connection logs in.
type login struct {
	credentials
	secret []byte
	ticket uint64 // 0 if the connection must use the password: see User.renewTicket
}

// logIn logs a connection in with the ticket, or else with the password. Unlike the password, the ticket is not
// throttled by the node.
func (a *Agent) logIn(c *conn, who login, authTimeout time.Duration) error {
	var resumed error
	if who.ticket != 0 && c.runID != "" {
		_, resumed = c.ask(agentproto.NameResume, agentproto.Resume{User: who.name, Secret: who.secret, Ticket: who.ticket}.Encode())
		if !errcode.Has(resumed, "FORGOTTEN", "CLUSTERDOWN") {
			return resumed
		}
	}
	auth, err := a.authCommand(who.credentials)
	if auth == nil {
		return err
	}
	if !c.keepalives {
		usual := c.idleTimeout
		defer func() { c.idleTimeout = usual }()
		c.idleTimeout = authTimeout + 2*c.greetingTime + a.nodes.fleet.spread()
	}
	_, err = c.do(auth...)
	switch {
	case errors.Is(err, errSilent):
		return linkError{errSlowLogin}
	case isRefusal(err) && errcode.Has(resumed, "CLUSTERDOWN"): // the node may know the ticket once it has caught up
		return resumed
	}
	return err
}

// authCommand returns the AUTH command for the given credentials. It returns nil if they are the agent's own, for the
// user "default" without a password.
func (a *Agent) authCommand(who credentials) ([]string, error) {
	if !who.own {
		return []string{"AUTH", who.name, who.password}, nil
	}
	password, err := a.config.Password()
	if err != nil {
		return nil, outbox.NewError("ERR", "the agent cannot log in: "+err.Error())
	}
	anonymous := who.name == "default" && password == ""
	a.anonymous.Store(anonymous)
	if anonymous {
		return nil, nil
	}
	return []string{"AUTH", who.name, password}, nil
}

// open sends AGENT OPEN and stores the answer in c.welcome. If a command is given, it precedes AGENT OPEN in the same
// round trip, and the result refused is that command's error reply.
func (a *Agent) open(c *conn, command ...string) (refused, err error) {
	said, refused, err := a.askWelcome(c, command...)
	if err == nil {
		c.welcome = said
	}
	return refused, err
}

// askWelcome is like open, but returns the answer and leaves c.welcome unchanged, which another goroutine may be reading.
func (a *Agent) askWelcome(c *conn, command ...string) (said welcome, refused, err error) {
	if len(command) > 0 {
		c.resp.AddWords(command...)
	}
	begun := time.Now()
	answer, err := c.ask(agentproto.NameOpen, []byte(a.config.Source))
	if len(command) > 0 && !isBroken(err) {
		refused = err
		answer, err = c.receive()
	}
	if err != nil {
		return said, refused, err
	}
	took := time.Since(begun)
	said, err = readWelcome(answer)
	if err != nil {
		return said, refused, linkError{err}
	}
	said.roundTrip = took
	return said, refused, nil
}

func readWelcome(answer []byte) (w welcome, err error) {
	w.Welcome, err = agentproto.DecodeWelcome(answer)
	if err != nil {
		return w, err
	}
	w.members = len(w.Addresses)
	if !w.HasPlan {
		w.Plan = legacyPlan(w.LeaderTrip)
	}
	w.user, err = fsm.ParseUser(cmp.Or(w.ACLLineWithDatabases, w.ACLLine))
	return w, err
}

// identify sets c.cluster, or leaves it empty if the node cannot report it. Nodes before cluster version 3 report their
// cluster only in CLUSTER INFO, which the user may lack the permission to run.
func (c *conn) identify() error {
	id, named := c.welcome.ClusterID, c.welcome.HasClusterID
	if !named {
		c.idleTimeout = busyTimeout // allow more time, because a node answers CLUSTER INFO only after a running script has ended
		info, err := c.do("CLUSTER", "INFO")
		if isBroken(err) {
			return err
		}
		id, named = infotext.Fields(string(info))["cluster_id"]
	}
	if named && id == "" {
		return errNoMember // a node without a cluster id could still join any cluster
	}
	c.cluster = id
	return nil
}
