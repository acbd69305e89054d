// Package base has what all parts of a node share: the facts of the process, the errors that cross parts, and three
// small tools for goroutines.
package base

import (
	"context"
	"log/slog"
	"time"

	"holdfast/internal/routes"
)

// Env is what every part knows of the process that it runs in. Only its counters change, and it leads to no other part.
type Env struct {
	NodeID  string
	Boot    uint64 // random and never 0: tells this process from others of the same node
	Started time.Time

	Log        *slog.Logger
	LimitedLog *slog.Logger // for what anybody on the network can cause, and for what repeats

	Routes routes.Counter

	Ctx      context.Context // ends when the node closes, and so does every goroutine of a part
	Stopping func() bool     // reports whether the node has begun to close; it hands over and drains before Ctx ends
	Fail     func(error)     // ends the node for a reason that the operator has to know; it does not wait

	// Settings, which cluster.Config describes.
	ElectionTimeout time.Duration
	CommitTimeout   time.Duration
}

// IsClosing reports whether Ctx has ended.
func (e *Env) IsClosing() bool { return e.Ctx.Err() != nil }

// DeliveryTimeout is how long a connection may deliver nothing before another one is opened.
func (e *Env) DeliveryTimeout() time.Duration { return e.Scaled(2 * time.Second) }

// Scaled returns a timeout that suits the default election timeout, stretched in proportion to a longer one. Every wait for
// another node goes through it, so that one setting adapts a cluster to a slow network.
func (e *Env) Scaled(timeout time.Duration) time.Duration {
	const usual = 500 * time.Millisecond
	return time.Duration(float64(timeout) * max(1, float64(e.ElectionTimeout)/float64(usual)))
}

// AgentPrefix stands before the name of an agent in the keyspace's registrations, where nodes have their ids.
const AgentPrefix = "agent:"
