// Package workload charges the keyspace's work on expensive commands to the client that has sent them.
//
// A command's latency cannot show who is expensive, because all other clients wait just as long. The keyspace counts
// the work of each command instead (see fsm.Result.Load), and the context of the request leads back to the client.
package workload

import (
	"context"
	"time"
)

// Expensive is the least work that is charged, in the keyspace's instructions. Ordinary commands stay far below it, and
// so pay nothing for the accounting.
const Expensive = 10_000

const instructionTime = 10 * time.Nanosecond

// Account is what a client's work is charged to. Charge must not block, and must be safe for concurrent use.
type Account interface{ Charge(work time.Duration) }

type accountKey struct{}

// With returns a context whose requests are charged to account.
func With(ctx context.Context, account Account) context.Context {
	return context.WithValue(ctx, accountKey{}, account)
}

// Charge adds work, in instructions, to the Account of ctx, if it has one and the work is Expensive.
func Charge(ctx context.Context, instructions int) {
	if instructions < Expensive {
		return
	}
	if account, ok := ctx.Value(accountKey{}).(Account); ok {
		account.Charge(time.Duration(instructions) * instructionTime)
	}
}
