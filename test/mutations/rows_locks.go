package main

// lockMutations break the locks that last as long as their connection.
var lockMutations = []mutation{
	{
		name: "held locks: renew only once",
		file: "resp/conn_locks.go", old: "h.timer.Reset(time.Until(h.due))", new: "",
		pkg: "resp", test: "TestHoldLocks",
	}, {
		name: "held locks: postpone the renewal with each call",
		file: "resp/conn_locks.go", old: "due.Before(h.due) && ", new: "",
		pkg: "resp", test: "TestHoldLocks",
	}, {
		name: "held locks: touch another client's lock",
		file: "resp/conn_locks.go", old: " == ARGV[1] then", new: " then",
		pkg: "resp", test: "TestHoldLocks",
	}, {
		name: "held locks: delete them when the agent stops",
		file: "resp/conn.go", old: "c.locks.forget()", new: "",
		pkg: "resp", test: "TestHoldLocks",
	}, {
		name: "held locks: lose them in an agent's restart",
		file: "resp/restart_state.go", old: "c.locks.hold(state.Locks, 0)", new: "",
		pkg: "resp", test: "TestHoldLocks",
	},
}
