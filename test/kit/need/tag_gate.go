//go:build !long

package need

// IsLong is set by the build tag long, which `make test-long` uses.
const IsLong = false
