//go:build long

package compat

import (
	"testing"

	"holdfast/test/internal/suite"
)

// Redis reworded most of its summaries after 7.0, and Valkey has its own.
func TestProseIsNotThatOfNewerServers(t *testing.T) {
	for _, name := range []string{"redis-7.4", "redis-8", "valkey-9"} {
		t.Run(name, func(t *testing.T) {
			suite.UseInstalled(t, name)
			checkProse(t)
		})
	}
}
