package main

// messageMutations let a subscriber miss a message and stay connected.
var messageMutations = []mutation{
	{
		name: "messages: notice a gap only at the next message",
		file: "cluster/internal/broadcast/follow.go", old: "b.fill(s, b.streams.announced(s), mayArrive)", new: "_ = s",
		pkg: "test/sim", test: "TestSubscribersMissNothing/the_last_message",
	}, {
		name: "messages: fetch nothing from other nodes",
		file: "cluster/internal/broadcast/fetch.go", old: "b.streams.roundsFrom(first, fetchBytes)", new: "b.streams.roundsFrom(first, 0)",
		pkg: "test/sim", test: "TestSubscribersOutlastFaults/left_right_true_4s",
	}, {
		name: "messages: acknowledge without a majority",
		file: "cluster/internal/broadcast/publish.go", old: "!x.awaitMajority()", new: "false",
		pkg: "test/sim", test: "TestSubscribersMissNothing/the_node_is_cut_off_and_dies",
	}, {
		name: "messages: let an agent overtake its own",
		file: "cluster/internal/broadcast/publish.go", old: "!b.publishers.continues(first)", new: "false",
		pkg: "test/sim", test: "TestSubscribersMissNothing/the_publisher_overtakes_its_message",
	}, {
		name: "messages: skip those that no node retains in silence",
		file: "cluster/internal/broadcast/receive.go", old: "Number: upTo}, now)", new: "Number: upTo}, time.Time{})",
		pkg: "test/sim", test: "TestSubscribersMissNothing/a_message_too_long_to_retain",
	}, {
		name: "messages: trust a majority that has restarted",
		file: "cluster/internal/broadcast/witnesses.go", old: "w.boots == nil || w.boots[l.Peer.NodeID] == l.Peer.Boot", new: "true",
		pkg: "test/sim", test: "TestSubscribersMissNothing/all_that_have_the_message_restart",
	}, {
		name: "messages: resume at a majority that has restarted",
		file: "resp/pubsub_resume.go", old: "case from.lacksPast && ", new: "case false && ",
		pkg: "test/sim", test: "TestSubscribersMissNothing/an_agent_moves_to_a_node_that_has_forgotten_the_message",
	}, {
		name: "messages: refuse to resume after any restart",
		file: "cluster/internal/broadcast/follow.go", old: "if isInformed {", new: "if false && isInformed {",
		pkg: "test/sim", test: "TestSubscribersOutlastFaults/each_node_restarts",
	}, {
		name: "messages: disconnect those that have subscribed after a restart",
		file: "resp/pubsub_resume.go", old: "from.subscribed.Before(r.started) && ", new: "",
		pkg: "test/sim", test: "TestNewSubscribersOutlastFailoverAfterRestart",
	}, {
		name: "messages: count no receivers for a script",
		file: "resp/script_receivers.go", old: "fsm.Counting{Offered: offers}", new: "fsm.Counting{Offered: false && offers}",
		pkg: "test/sim", test: "TestScriptsCountReceivers",
	}, {
		name: "messages: run a pipeline past a script that lacks counts",
		file: "cluster/outbox/outbox.go", old: "uint32(len(requests) - 1 - i)", new: "0",
		pkg: "test/sim", test: "TestScriptsCountReceivers",
	}, {
		name: "messages: disconnect in a quick rolling restart",
		file: "cluster/internal/broadcast/broadcast.go", old: "{ b.polls.wanted.Send() }", new: "{}",
		pkg: "test/sim", test: "TestSubscribersMissNothing/two_nodes_restart_in_quick_succession",
	}, {
		name: "messages: keep the subscribers of an agent that reaches no node",
		file: "cluster/agent/events_listen.go", old: "silence > retention && isConfirmed", new: "false && isConfirmed",
		pkg: "test/sim", test: "TestSubscribersMissNothing/the_agent_is_cut_off",
	}, {
		name: "messages: keep the caches of an agent that reaches no node",
		file: "cluster/agent/events_listen.go", old: "if len(u.events.toChanges()) > 0 {", new: "if false {",
		pkg: "test/sim", test: "TestSubscribersMissNothing/the_agent_is_cut_off",
	}, {
		name: "messages: give the loss at a full queue a position",
		file: "resp/agent_listen.go", old: "Kind: agentproto.EventLoss, To: event.To}", new: "Kind: agentproto.EventLoss, At: event.At, To: event.To}",
		pkg: "resp", test: "TestOverflowHasNoPosition",
	}, {
		name: "messages: drop the events of a diverged state in silence",
		file: "cluster/internal/apply/fsm.go", old: "\t\ta.reportSkipped()\n\t} else", new: "\t} else",
		pkg: "cluster", test: "TestDivergedNodeReportsSkippedEvents",
	}, {
		name: "messages: pass over a slow pattern in silence",
		file: "resp/pubsub_hub.go", old: "m.loseFor(members, pattern)", new: "",
		pkg: "resp", test: "TestLongPattern",
	},
}
