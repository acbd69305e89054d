// Package lint holds the rules of the repository as tests: which package may import which, that
// documentation exists and refers to things that exist, that no test of `make test` depends on the
// machine's speed, that the source keeps its style, and that each long part is known.
// It builds and runs no binary.
package lint
