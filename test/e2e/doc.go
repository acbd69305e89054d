// Package e2e tests clusters of real processes. It needs only Go.
package e2e
