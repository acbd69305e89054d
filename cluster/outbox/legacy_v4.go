package outbox

import "holdfast/fsm"

// Reads returns nil, because the reads between a group's writes are in the log. It remains for programs built on 0.2.0.
func (o *Outbox) Reads() []*fsm.GroupReads { return nil }
