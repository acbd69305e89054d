// Package console serves the web console and its JSON API (docs/reference/api.md) at a node's HTTP port.
//
// The console has no privileges of its own. Whatever touches keys or settings runs as ordinary Redis commands over an
// in-process client connection that is logged in as the requesting ACL user. Every other route checks that user's
// permission for the equivalent Redis command.
//
// A request is routed in console.go, passes the checks of origin, login and permissions in access.go, and runs its
// commands through request.go. The directory assets has the web page, whose scripts begin in main.js.
package console
