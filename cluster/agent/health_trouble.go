package agent

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
)

// Unready is why an agent cannot serve its applications. /readyz and the log show its text, and the nodes get its Trouble.
type Unready struct {
	Trouble status.Trouble
	Text    string
}

func (u *Unready) Error() string { return u.Text }

// reportAfter is how long an agent must have been unready before it tells the nodes. A failover or an election is shorter.
const reportAfter = 5 * time.Second

// trouble returns what the agent tells the nodes about its readiness; "" means that it has nothing to report.
//
// A report is a field of a request that the agent sends anyway, so a whole fleet in trouble causes no further request.
// An agent that uses a node reports in its health checks, and any other in the PULSE of each attempt to log in.
func (a *Agent) trouble() status.Trouble {
	if lasting := a.lasting.Load(); lasting != nil {
		return lasting.Trouble
	}
	return ""
}

// complaint is like trouble, but returns "" while the health checks can carry the report.
func (a *Agent) complaint() status.Trouble {
	if a.nodes.hasNode.Load() && a.nodes.accepted.Load() {
		return ""
	}
	return a.trouble()
}

// obstacle is the reason why a search finds no node.
type obstacle struct {
	trouble status.Trouble
	err     *outbox.Error // for commands that time out meanwhile
	at      time.Time     // when the search last met it
}

var noObstacle = &obstacle{trouble: status.NoNode, err: errNoNode}

// explain records cause, a problem that an operator has to fix, as the reason why the agent has no node. If its
// addresses fail in different ways, the first trouble stands for as long as it recurs, so that the report does not flap.
func (s *nodes) explain(trouble status.Trouble, cause string) {
	known := s.noNode.Load()
	if s.hasNode.Load() || known.trouble != trouble && time.Since(known.at) < loginInterval {
		return
	}
	s.noNode.Store(&obstacle{trouble, outbox.NewError(errNoNode.Code(), errNoNode.Error()+": "+cause), time.Now()})
}

// explainHandshake records a failed attempt to connect, if a certificate of either side is the cause. The agent then names
// itself in its handshakes (see agentproto.Process.Offer), unless a proxy refuses them for that very reason.
func (s *nodes) explainHandshake(address string, err error) {
	alert := ""
	if remote, ok := errors.AsType[*net.OpError](err); ok && remote.Op == "remote error" {
		alert = remote.Err.Error() // package tls does not export the type of an alert
	}
	_, distrusts := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case distrusts:
		s.explain(status.CertificateRefused, "it does not accept the certificate of "+address)
	case strings.Contains(alert, "certificate"):
		s.explain(status.CertificateRefused, address+" does not accept its certificate")
	case strings.Contains(alert, "no application protocol"):
		s.noNode.Store(noObstacle)
	}
}
