//go:build !long

package need

// IsQuiet is set by the build tag long, with which `make test-long` runs one package at a time.
const IsQuiet = false
