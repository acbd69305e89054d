// Package scan finds the user in a session value as a web framework has serialized it. It also reads and writes the
// session's fencing token, which the manual and this package's API call a "mark": see session.Fence.
//
// The scanners only read: they instantiate no objects and copy no text that they skip. JSON is matched against the path
// in one pass. The other formats, most of which have back-references, are first indexed by offset (see outline). A
// value is always checked to its end, so that a damaged session is Unreadable rather than a logout.
//
// Results decide replicated state. Outcome, User and Work depend only on the path and the value, on every platform and
// Go release. Changing any of them, or a limit, needs a new cluster version.
//
// Begin reading at Scanner in scan.go. Each format has a file of its name, and the files fencing_token*.go read,
// replace and insert fencing tokens.
package scan
