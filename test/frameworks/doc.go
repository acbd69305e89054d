// Package frameworks tests applications of real web frameworks and queue libraries: under the session presets, and while nodes are
// killed. `make test` runs Express.
package frameworks
