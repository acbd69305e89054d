package resp

import "holdfast/fsm"

// listing recognizes a job that reads all keys one by one, so that its reads count as no use of the sessions, as under CLIENT
// NO-TOUCH. Such a job reads keys in the order in which SCAN or KEYS has returned them, which is that of their hashes. The
// order of an application's reads is random.
type listing struct {
	hasListed bool   // the connection has sent SCAN or KEYS
	last      uint64 // the position of the key that it has read last
	run       int    // how many reads in a row have followed that order
	isJob     bool   // the current command is a read of the job
}

// jobRun is the run that shows a job. Twelve keys are in order by chance once in 479 million times.
const jobRun = 12

// note is told of each valid command before it runs.
func (l *listing) note(cmd *fsm.Command, args [][]byte) {
	l.isJob = false
	switch {
	case cmd.Keys.First == 0:
		l.hasListed = l.hasListed || cmd.Name == "SCAN" || cmd.Name == "KEYS"
	case l.hasListed && cmd.Flags&fsm.ReadOnly != 0:
		l.read(fsm.ScanPosition(args[cmd.Keys.First]))
	}
}

func (l *listing) read(position uint64) {
	switch {
	case position > l.last:
		l.run++
	case position < l.last:
		l.run = 1
	}
	l.last, l.isJob = position, l.run >= jobRun
}
