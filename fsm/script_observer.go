package fsm

// ScriptWatcher hears which commands a script calls, for MONITOR, SLOWLOG and the statistics of a node. Nothing that it
// does may have an influence on the keyspace, and it must not call the machine. The arguments are valid only during
// the call.
type ScriptWatcher interface {
	// Calls says that the script calls a command.
	Calls(args [][]byte)

	// Called says that it has ended. ran is false if the command was refused, for example because of its arity.
	Called(db int, args [][]byte, ran bool, reply Reply)

	// Ended says what the script answers.
	Ended(reply Reply)
}

// DenialWatcher is a ScriptWatcher that also hears what the script's user was not allowed, for ACL LOG.
type DenialWatcher interface {
	Denied(user string, denial *Denial)
}

// watchedCall is like call, and tells the watcher.
func (r *scriptRun) watchedCall(args [][]byte) (Reply, error) {
	if r.watcher == nil {
		return r.call(args)
	}
	r.watcher.Calls(args)
	r.tx.command = nil
	reply, err := r.call(args)
	if err != nil {
		reply = ErrorReply(err)
	}
	r.watcher.Called(r.db, args, r.tx.command != nil, reply)
	return reply, nil
}

// watch begins to watch the run, if somebody wants to.
func (r *scriptRun) watch() {
	if m := r.tx.m; m.OnScript != nil {
		r.watcher = m.OnScript(r.tx.origin)
	}
}

func (r *scriptRun) ended(reply Reply, err error) {
	if r.watcher == nil {
		return
	}
	if err != nil {
		reply = ErrorReply(err)
	}
	r.watcher.Ended(reply)
}
