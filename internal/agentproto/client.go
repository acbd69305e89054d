package agentproto

import "context"

type clientKey struct{}

// WithClient returns a context for an agent's work on behalf of the client with this address. The agent passes the
// address on in PULSE, WRITE and CALL, for the node's audit trail.
func WithClient(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, clientKey{}, address)
}

// ClientOf returns the address that WithClient has stored, or "" if the agent works on its own behalf.
func ClientOf(ctx context.Context) string {
	address, _ := ctx.Value(clientKey{}).(string)
	return address
}
