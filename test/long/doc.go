// Package long has the tests that are too slow or heavy for the gate, or that need a quiet machine.
// They have the build tag long, and `make test-long` runs them.
package long
