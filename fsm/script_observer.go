package fsm

// ScriptWatcher observes the commands that a script calls, for a node's MONITOR, SLOWLOG, statistics and audit trail. It must
// not affect the keyspace or call the Machine. The arguments of its methods are valid only during the call.
type ScriptWatcher interface {
	// SentBy is invoked first, with the ACL user and the Request.Client of a request in the log, each of which may be "".
	SentBy(user, client string)

	// Calls is invoked before each command that the script calls.
	Calls(args [][]byte)

	// Called is invoked after each command that the script calls, with its reply. ran is false if the command was
	// refused, for example because of its arity.
	Called(db int, args [][]byte, ran bool, reply Reply)

	// Ended is invoked with the script's reply when the script has finished.
	Ended(reply Reply)

	// Settled tells the watcher of a request's last script what has become of the changes of all its scripts. A script's end
	// does not decide that, because a later command of its transaction can still roll them back.
	Settled(how Settlement)

	// RanStaged is invoked in place of the methods for a script, with the commands of a staged transaction and the reply to its
	// EXEC, which only the keyspace sees together.
	RanStaged(calls []Call, reply Reply)
}

// DenialWatcher is an optional interface of a ScriptWatcher. It is told of each command that ACL rules deny to the
// script's user, for ACL LOG.
type DenialWatcher interface {
	Denied(user string, denial *Denial)
}

// Settlement is what has become of the changes of a request's scripts.
type Settlement uint8

const (
	Kept         Settlement = iota // they are in force
	RolledBack                     // they are undone
	ToBeRepeated                   // they are undone, and the sender is about to repeat the request: see Counting
)

// watchedCall runs a command like scriptRun.call, and reports it to the run's ScriptWatcher if there is one.
func (r *scriptRun) watchedCall(args [][]byte) (Reply, error) {
	if r.watcher == nil {
		return r.call(args)
	}
	r.watcher.Calls(args)
	r.tx.command = nil
	reply := orError(r.call(args))
	r.watcher.Called(r.db, args, r.tx.command != nil, reply)
	return reply, nil
}

// watch gets the run's ScriptWatcher from Machine.OnScript, if that hook is set.
func (r *scriptRun) watch() {
	if m := r.tx.m; m.OnScript != nil {
		r.watcher = m.OnScript(r.tx.incarnation)
	}
	if r.watcher == nil {
		return
	}
	r.watcher.SentBy(r.tx.author, r.tx.client)
	if !r.tx.readOnly {
		r.tx.unsettled = r.watcher
	}
}

// settle tells the watcher of the current request's scripts, if there is one, what has become of their changes.
func (tx *Tx) settle(how Settlement) {
	w := tx.unsettled
	if w == nil {
		return
	}
	if how == RolledBack && tx.counting.undone {
		how = ToBeRepeated
	}
	tx.unsettled = nil
	w.Settled(how)
}

// reportStaged shows a watcher the staged transaction whose final step has got the given reply.
func (tx *Tx) reportStaged(calls []Call, reply Reply) {
	if tx.m.OnScript == nil {
		return
	}
	w := tx.m.OnScript(tx.incarnation)
	if w != nil {
		w.SentBy(tx.author, tx.client)
		w.RanStaged(calls, reply)
	}
}

func (r *scriptRun) ended(reply Reply, err error) {
	if r.watcher != nil {
		r.watcher.Ended(orError(reply, err))
	}
}
