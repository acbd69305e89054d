// Package loadgen puts the load of package drill on a test's cluster. Package consistency checks more, but measures nothing.
package loadgen

import "holdfast/internal/drill"

// The types that tests need for a load.
type (
	Load     = drill.Load
	Options  = drill.Options
	Conn     = drill.Conn
	Findings = drill.Findings
	Pauses   = drill.Pauses
)

// Start starts clients at some addresses. By default they have no timeout, so that a slow machine causes no error.
func Start(addrs []string, options Options) *Load {
	if options.Dial == nil {
		options.Dial = drill.Dialer{}.Dial
	}
	return drill.Start(addrs, options)
}
