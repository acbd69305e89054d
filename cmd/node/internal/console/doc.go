// Package console serves the web console and its JSON API (docs/reference/api.md) at a node's HTTP port.
//
// It has no rights of its own. Whatever touches keys or settings runs as ordinary commands over an in-process client
// connection that is logged in as the console's user; the rest is checked against the command that stands for it.
//
// A request finds its route in console.go, passes the checks of origin, login and rights in access.go, and runs its commands
// through request.go. The folder assets has the page, whose scripts begin in main.js.
package console
