package fsm

// What version 5 changes.
const (
	savedFates     = Version5 // a saved reply has its Fate, so no text of a script defers a request
	typedLimits    = Version5 // no text of a script fails its transaction
	readsByOptions = Version5 // a command line that returns its key's value ends a probation, as SET with GET does
	VersionNoTouch = Version5 // the log holds Request.NoTouch
)
