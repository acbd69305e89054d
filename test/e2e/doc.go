// Package e2e tests clusters of real processes.
package e2e
