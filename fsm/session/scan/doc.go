// Package scan finds the user in a session as a web framework serialized it, and reads and writes
// the session's mark.
//
// The scanners only read: they instantiate nothing and copy no text that they pass over. JSON is
// matched against the path in one pass. The other formats, most of which have back-references,
// are first indexed by offset (see outline). A value is always checked to its end, so that a
// damaged session is Unreadable rather than a logout.
//
// Results decide replicated state. Outcome, User and Work are a function of the path and the
// value on every platform and Go release; changing any of them, or a limit, needs a new cluster
// version.
//
// Begin reading at the Scanner in scan.go. Each format has a file of its name, and the files mark*
// read, replace and add marks.
package scan
