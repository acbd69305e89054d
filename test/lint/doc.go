// Package lint holds the rules of the repository as tests: which package may import which
// (imports_test.go), and that documentation exists and refers to things that exist
// (docs_test.go, links_test.go). It builds and runs no binary.
package lint
