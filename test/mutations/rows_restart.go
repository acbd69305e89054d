package main

// restartMutations break the restart of an agent under systemd.
var restartMutations = []mutation{
	{
		name: "agent restart: drop the unread input",
		file: "resp/restart_state.go", old: "c.ahead.hold(state.Input, time.Now(), 0)", new: "",
		pkg: "test/e2e", test: "TestAgentRestartsLikeNoRestart",
	}, {
		name: "agent restart: drop the input that was read ahead",
		file: "resp/conn_input.go", old: ", in.ahead.input.Bytes()", new: "",
		pkg: "test/sim", test: "TestAgentRestartKeepsInputReadAhead",
	}, {
		name: "agent restart: forget that a transaction has failed",
		file: "resp/restart_state.go", old: "aborted: state.Aborted", new: "aborted: false",
		pkg: "test/e2e", test: "TestAgentRestartsLikeNoRestart",
	}, {
		name: "agent restart: forget a watch",
		file: "resp/restart_state.go", old: "c.watch.lost = state.Watching", new: "",
		pkg: "test/e2e", test: "TestAgentRestartKeepsState",
	}, {
		name: "agent restart: pass a connection with unanswered batches",
		file: "resp/restart.go", old: "c.drainInflight()", new: "",
		pkg: "test/sim", test: "TestAgentRestartInFailover",
	}, {
		name: "agent restart: pass a connection with a login of its own",
		file: "resp/restart_state.go", old: " && len(c.login.upstreams) == 0", new: "",
		pkg: "test/e2e", test: "TestAgentRestartClosesOtherConnections",
	}, {
		name: "agent restart: give a connection the rights of another user",
		file: "resp/restart_state.go", old: "case s.User != user:", new: "case false:",
		pkg: "test/e2e", test: "TestAgentRestartAppliesChanges",
	}, {
		name: "agent restart: close a connection that has just been accepted",
		file: "resp/server.go", old: " && !s.detacher.on.Load()", new: "",
		pkg: "resp", test: "TestDetachWaitsForAccept",
	}, {
		name: "agent restart: let a slow client stop all others",
		file: "resp/restart.go", old: "close(b.lifted)", new: "",
		pkg: "test/sim", test: "TestAgentRestartBesideSlowClient",
	}, {
		name: "agent restart: wait for a command that blocks during the stop",
		file: "resp/conn_input_blocked.go", old: "func() { end(errStopping) }", new: "func() {}",
		pkg: "test/sim", test: "TestAgentStopEndsLateBlockingCommand",
	}, {
		name: "planned close: abandon a blocking command that was sent",
		file: "cluster/outbox/blocking.go", old: "end(io.EOF)", new: "end(nil)",
		pkg: "test/sim", test: "TestPlannedEndLosesNoElement",
	}, {
		name: "planned close: drop the queued replies",
		file: "resp/conn.go", old: "c.out.drainReplies()", new: "",
		pkg: "resp", test: "TestShutdownDeliversBacklog",
	}, {
		name: "agent restart: exempt a passed connection from the idle timeout",
		file: "resp/server.go", old: "s.clients.wakeAll()", new: "",
		pkg: "test/sim", test: "TestAgentRestartKeepsIdleTimeout",
	}, {
		name: "agent restart: keep the sockets after a failed start",
		file: "cmd/node/agent.go", old: "store.Clear()", new: "",
		pkg: "test/e2e", test: "TestAgentThatCannotStartClosesSockets",
	}, {
		name: "agent restart: register at a frozen leader for the whole timeout",
		file: "cluster/internal/bus/link.go", old: "case <-stop:", new: "case <-make(chan int):",
		pkg: "test/sim", test: "TestAgentStartsWhileLeaderFreezes",
	}, {
		name: "agent restart: wait for a client that becomes slow during the stop",
		file: "resp/restart.go", old: "c.kill()", new: "",
		pkg: "test/sim", test: "TestAgentRestartBesideSlowClient",
	}, {
		name: "agent restart: wait for the end of a long pipeline",
		file: "resp/conn.go", old: "c.isDueAtBarrier()", new: "false",
		pkg: "test/sim", test: "TestAgentRestartBesideRandomClients",
	}, {
		name: "agent restart: parse waiting input under the default limits",
		file: "cmd/node/agent.go", old: "awaitLimits(nodes, log)", new: "",
		pkg: "test/e2e", test: "TestAgentRestartKeepsLimitsOfNode",
	},
}
