package outbox

import "holdfast/fsm"

// Reads always returns nil, because the reads between a group's writes go through the log. It remains for programs
// built on release 0.2.0.
func (o *Outbox) Reads() []*fsm.GroupReads { return nil }
