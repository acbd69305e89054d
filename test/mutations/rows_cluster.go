package main

// clusterMutations break membership, elections and replication.
var clusterMutations = []mutation{
	{
		name: "let the requests of clients that have gone fill a batch",
		file: "cluster/outbox/outbox.go", old: "o.waiting = slices.DeleteFunc(o.waiting, func(g *group) bool { return g.ended })", new: "",
		pkg: "cluster/outbox", test: "TestGoneClients",
	}, {
		name: "give up reads that this node can still run",
		file: "cluster/outbox/group.go", old: "g.appliedBy <= index", new: "true",
		pkg: "cluster", test: "TestRepliesToGroupReads",
	}, {
		name: "install a snapshot that arrives late",
		file: "cluster/raft_filter.go", old: "if n.hasSnapshot(request) {", new: "if false {",
		pkg: "cluster", test: "TestLateSnapshot",
	}, {
		name: "commit what nobody has shown to be the leader's",
		file: "cluster/raft_filter.go", old: "boundCommit(request)\n", new: "\n",
		pkg: "cluster", test: "TestUncommittedSuffix",
	}, {
		name: "let raft wait for the machine",
		file: "cluster/raft_filter.go", old: "min(request.LeaderCommitIndex, applied+maxUnapplied)", new: "request.LeaderCommitIndex",
		pkg: "cluster", test: "TestCommitInSteps", slow: true,
	}, {
		name: "leave a node that is back without entries",
		file: "cluster/raft_transport.go", old: "t.await(string(id))", new: "_ = t.await",
		pkg: "test/sim", test: "TestReturn",
	}, {
		name: "let a node lead that is far behind",
		file: "cluster/leader_ranking.go", old: "return a < b // a leader", new: "return first // a leader",
		pkg: "cluster", test: "TestBetterLog",
	}, {
		name: "forget the low-water mark",
		file: "cluster/outbox/outbox.go", old: "return o.groups[0].first - 1", new: "return 0",
		pkg: "cluster/outbox", test: "TestLowWater",
	}, {
		name: "answer reads locally",
		file: "cluster/read_quorum.go", old: "if need == 0 || n.config.UnsafeLocalReads {", new: "if true {",
		pkg: "cluster", test: "TestDeposedLeaderServesNoRead",
	}, {
		name: "confirm leadership with an old answer",
		file: "cluster/read_batch.go", old: "for _, ch := range batch {\n\t\t\t\tch <-", new: "b.mu.Lock()\n\t\t\tbatch = append(batch, b.waiting...)\n\t\t\tb.waiting = nil\n\t\t\tb.mu.Unlock()\n\t\t\tfor _, ch := range batch {\n\t\t\t\tch <-",
		pkg: "cluster", test: "TestBatcherAsksAfterwards",
	}, {
		name: "read before an entry of the own term",
		file: "cluster/read_quorum.go", old: "if n.appliedTerm.Load() != term {", new: "if false {",
		pkg: "cluster", test: "TestReadAfterElection",
	}, {
		name: "take the term of another election for the leader's",
		file: "cluster/read_quorum.go", old: "r.State() == raft.Leader && r.CurrentTerm() == term && ", new: "r.State() == raft.Leader && ",
		pkg: "cluster", test: "TestAskerIsQuorum",
	}, {
		name: "read at a follower without waiting for the index",
		file: "cluster/read_follower.go", old: "if n.machine.Index() >= point.index && !n.quarantine.on() {\n\t\treplies", new: "if true {\n\t\treplies",
		pkg: "cluster", test: "TestWriteAnywhereReadEverywhere",
	}, {
		name: "delay the follower that a commit waits for",
		file: "cluster/raft_pacing.go", old: "entry.Index > commitIndex || ", new: "",
		pkg: "cluster", test: "TestPacing",
	}, {
		name: "tell followers of a commit before the late sync has ended",
		file: "cluster/raft_transport.go", old: "args.LeaderCommitIndex = min(args.LeaderCommitIndex, t.storage.Durable())", new: "",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "answer another node during a late sync",
		file: "cluster/raft_filter.go", old: "n.storage.WaitDurable(math.MaxUint64)", new: "n.storage.WaitDurable(min(0, math.MaxUint64))",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "count an entry as logged during its late sync",
		file: "cluster/leader_ranking.go", old: "min(r.LastIndex(), n.storage.Durable())", new: "r.LastIndex()",
		pkg: "cluster", test: "TestLeaderSyncsLate",
	}, {
		name: "stand against a leader that lives",
		file: "cluster/leader_crash.go", old: "if !n.provenDead(broken) {\n\t\treturn", new: "if !n.provenDead(broken) {\n\t\tn.campaign(leader, term)\n\t\treturn",
		pkg: "cluster", test: "TestBrokenLinksToLivingLeader",
	}, {
		name: "stand against a leader of the same term",
		file: "cluster/leader_election.go", old: "r.State() == raft.Leader || leader != \"\" && string(leader) != dead {", new: "false && leader != \"\" {",
		pkg: "cluster", test: "TestWhoMayStand",
	}, {
		name: "stand twice in a term",
		file: "cluster/leader_election.go", old: "if n.campaigned.Swap(term) == term {", new: "if n.campaigned.Swap(term) == term && false {",
		pkg: "cluster", test: "TestWhoMayStand",
	}, {
		name: "a non-voter stands",
		file: "cluster/leader_election.go", old: "r.CurrentTerm() < term || !n.isVoter() ||", new: "r.CurrentTerm() < term ||",
		pkg: "cluster", test: "TestWhoMayStand",
	}, {
		name: "stand beside the best log",
		file: "cluster/leader_election.go", old: "if d := (wire.Decoder{Buf: answer}); err == nil && d.Bool() {", new: "if d := (wire.Decoder{Buf: answer}); err == nil && d.Bool() && false {",
		pkg: "cluster", test: "TestCrashedLeaderOnSlowNetwork",
	}, {
		name: "replace a leader that one follower does not hear",
		file: "cluster/leader_silence.go", old: "!n.silence.isSilent(leader, contact) &&", new: "false &&",
		pkg: "cluster", test: "TestUnheardByOne",
	}, {
		name: "wait for raft's timeout after a restart of all nodes",
		file: "cluster/raft_start.go", old: "go n.electAtStart(r)", new: "",
		pkg: "cluster", test: "TestElectionAtStart",
	}, {
		name: "take a busy or slow network for silence",
		file: "cluster/leader_silence.go", old: "min(max(2*s.longestGap, 3*s.timeout/4+s.roundTrip), s.timeout)", new: "s.timeout / 2",
		pkg: "cluster", test: "TestSilence",
	}, {
		name: "take the time that this process stood still for silence",
		file: "cluster/leader_silence.go", old: "min(now.Sub(s.checked), 2*s.timeout/silenceChecks+s.skipped)", new: "now.Sub(s.checked)",
		pkg: "cluster", test: "TestSilence",
	}, {
		name: "wait for silence when a process is gone",
		file: "cluster/leader_crash.go", old: "case errors.Is(err, syscall.ECONNREFUSED):\n\t\t\treturn true", new: "case errors.Is(err, syscall.ECONNREFUSED):\n\t\t\treturn false",
		pkg: "test/sim", test: "TestPauses",
	}, {
		name: "leave without handing over",
		file: "cluster/node.go", old: "if err := n.transferWithin(n.config.ElectionTimeout); err != nil {", new: "if err := error(nil); err != nil {",
		pkg: "test/sim", test: "TestPauses",
	}, {
		name: "catch up before everybody else",
		file: "cluster/raft_filter.go", old: "if request.LeaderCommitIndex > 0 {", new: "if true {",
		pkg: "cluster", test: "TestCatchUpPriority",
	}, {
		name: "compare what only a snapshot has",
		file: "cluster/raft_filter.go", old: "n.skipSnapshotted(request)", new: "_ = n.skipSnapshotted",
		pkg: "cluster", test: "TestStaleSuffixBehindSnapshot",
	}, {
		name: "leave the log that raft could not clear",
		file: "cluster/raft_filter.go", old: "n.storage.DropApplied(applied)", new: "n.storage.Log.FirstIndex()",
		pkg: "cluster", test: "TestStaleSuffixBehindSnapshot",
	}, {
		name: "notice silence later after having led",
		file: "cluster/leader_silence.go", old: "case leader == \"\" || leader != s.leader:", new: "case leader != s.leader:",
		pkg: "cluster", test: "TestSilence",
	}, {
		name: "count the vote of a voter whose disk was emptied",
		file: "cluster/member_admit.go", old: "if known && server.Suffrage == raft.Voter {", new: "if known && server.Suffrage == raft.Voter && false {",
		pkg: "test/e2e", test: "TestEmptiedNodeDoesNotVote",
	}, {
		name: "leave it to the kernel when to send once more",
		file: "cluster/bus_delivery_linux.go", old: "conn.(syscall.Conn); ok {", new: "conn.(syscall.Conn); ok && false {",
		pkg: "test/chaos", test: "TestHealedWire", slow: true,
	}, {
		name: "do not ask others who leads while the disk has stalled",
		file: "cluster/leader_tracker.go", old: "if other := n.diskMonitor.otherLeader.Load(); other != nil {", new: "if other := n.diskMonitor.otherLeader.Load(); false {",
		pkg: "test/sim", test: "TestStalledDisk",
	}, {
		name: "hand over to a node whose clock is off",
		file: "cluster/leader_ranking.go", old: "case clock != bestClock:", new: "case false:",
		pkg: "cluster", test: "TestFullDiskHandsOverOnce",
	}, {
		name: "lead with a state that is not the majority's",
		file: "cluster/leader_tracker.go", old: "if known.leader == n.identity.NodeID && n.quarantine.on() {", new: "if known.leader == n.identity.NodeID && n.quarantine.on() && false {",
		pkg: "cluster", test: "TestDivergedLeader",
	}, {
		name: "answer from a state that is not the majority's",
		file: "cluster/read_follower.go", old: "n.machine.Index() >= point.index && !n.quarantine.on()", new: "n.machine.Index() >= point.index",
		pkg: "cluster", test: "TestDivergedFollower",
	}, {
		name: "forget a node that runs",
		file: "cluster/member_forget.go", old: "if n.peers.link(id) != nil {", new: "if false {",
		pkg: "cluster", test: "TestForget",
	}, {
		name: "take back a forgotten node with what it had",
		file: "cluster/member_identity.go", old: "case n.isForgotten(h):", new: "case false:",
		pkg: "cluster", test: "TestForget", slow: true,
	}, {
		name: "take back a node of a lost cluster",
		file: "cluster/member_identity.go", old: "case IsReplaced(h.ClusterID, mine):", new: "case false:",
		pkg: "test/e2e", test: "TestRecover",
	}, {
		name: "take a node with another secret",
		file: "cluster/peertls/secret.go", old: "if !ok || !accepted[string(key)] {", new: "if !ok || len(key) == 0 {",
		pkg: "cluster/peertls", test: "TestSecrets",
	}, {
		name: "take a node with a certificate of any CA",
		file: "cluster/peertls/certificate.go", old: "_, err := verify(peer, at)\n\t\treturn err", new: "return nil",
		pkg: "cluster/peertls", test: "TestCertificates",
	}, {
		name: "keep the connections of a node whose secret was removed",
		file: "cluster/bus_secure.go", old: "if present == c.accepted.Load() {", new: "if true {",
		pkg: "cluster", test: "TestRemovedSecret", slow: true,
	}, {
		name: "end connections whose certificate has expired since",
		file: "cluster/bus_secure.go", old: "ConnectionState(), c.began)", new: "ConnectionState(), time.Now())",
		pkg: "cluster", test: "TestExpiredCertificate",
	}, {
		name: "believe the length of a frame",
		file: "cluster/bus_link.go", old: "if size > most(header[4]) {", new: "if false {",
		pkg: "cluster", test: "TestAnnouncedFrame",
	}, {
		name: "keep a snapshot that cannot be restored",
		file: "cluster/raft_filter.go", old: "rpc.Reader = &checkedSnapshot{Reader: rpc.Reader}\n", new: "_ = checkedSnapshot{}\n",
		pkg: "cluster", test: "TestMalformedSnapshot",
	}, {
		name: "give way on a busy machine for ever",
		file: "cluster/raft_priority.go", old: "return time.Since(n.behindSince) < longestWay", new: "return true",
		pkg: "cluster", test: "TestCatchUpPriority",
	}, {
		name: "pass on entries to the machine however long they are",
		file: "cluster/raft_filter.go", old: "n.storage.LastWithin(applied, last, maxUnappliedBytes)", new: "last",
		pkg: "cluster", test: "TestCommitInStepsOfBytes",
	}, {
		name: "identity: let raft talk to whoever has the address",
		file: "cluster/raft_stream.go", old: "if process := p.verified.Load(); process != nil && n.isRecorded(&process.hello) {", new: "if process := (&process{address: n.peers.address(id), current: context.Background()}); true {",
		more: []edit{
			{"cluster/raft_stream.go", "h := n.hello(id)", "h := n.hello(\"\")"},
			{"cluster/bus.go", "if theirs.Boot == b.n.boot {", "if false {"},
			{"cluster/raft_start.go", "n.witnessing.Go(n.watchPositions)", ""},
			blindWitness,
		},
		pkg: "test/sim", test: "TestSimWithReusedAddresses",
	}, {
		name: "identity: count a superseded directory",
		file: "cluster/member_identity.go", old: "return allowsDirectory(server, h.Directory)", new: "return allowsDirectory(server, h.Directory) || true",
		more: []edit{blindWitness},
		pkg:  "test/sim", test: "TestVolumeMountedLate",
	}, {
		name: "identity: count an old copy",
		file: blindWitness.file, old: blindWitness.old, new: blindWitness.new,
		pkg: "test/sim", test: "TestOldCopy",
	}, {
		name: "identity: keep swapped addresses in the list",
		file: "cluster/member_admit.go", old: "return raft.ServerAddress(h.NodeID)\n", new: "_ = h\n",
		pkg: "test/sim", test: "TestSwappedAddresses",
	}, {
		name: "identity: advertise a shared name",
		file: "cluster/member_address.go", old: "\t\tf.share(name)\n", new: "",
		pkg: "cluster", test: "TestSharedName",
	}, {
		name: "formation: found a cluster beside one that hangs",
		file: "cluster/member_discovery.go", old: "if !force && ", new: "if false && ",
		pkg: "test/sim", test: "TestNoClusterWhileAnAddressHangs",
	}, {
		name: "formation: let a stranger end a member",
		file: "cluster/member_refused.go", old: "(mine == \"\" || r.by", new: "(true || r.by",
		pkg: "test/sim", test: "TestStrangerAtMembersAddress",
	}, {
		name: "formation: pile up dead voters",
		file: "cluster/member_reconcile.go", old: " || !n.makeRoom(r, absent, id)", new: "",
		pkg: "test/sim", test: "TestNewIDs",
	}, {
		name: "formation: do not say why there is no leader",
		file: "cluster/ready.go", old: "leader != \"\" || len(others) == 0", new: "true || leader != \"\" || len(others) == 0",
		pkg: "test/sim", test: "TestLostDisksNameRecover",
	}, {
		name: "formation: recover beside a living majority",
		file: "cmd/node/recover.go", old: "if err := r.checkLost(node); err != nil {", new: "if err := r.checkLost(node); false {",
		pkg: "test/e2e", test: "TestRecoverAsksTheMembers",
	}, {
		name: "formation: start from an entry of a newer release",
		file: "cluster/raft_start.go", old: "if err := checkStored(n.storage); err != nil {", new: "if err := checkStored(n.storage); false {",
		pkg: "cluster", test: "TestStartRefusesNewerEntry",
	}, {
		name: "identity: let a readmitted founder elect itself",
		file: "cluster/raft_start.go", old: "if last < n.admittedAt.Load() {", new: "if last < n.admittedAt.Load() && false {",
		pkg: "test/sim", test: "TestReadmittedFounderDoesNotElectItself",
	}, {
		name: "deny the vote after a missed promotion",
		file: "cluster/raft_filter.go", old: "return err == nil && (lastTerm >", new: "return false && err == nil && (lastTerm >",
		pkg: "cluster", test: "TestVoteAfterMissedPromotion",
	}, {
		name: "fail late writes with an earlier registration",
		file: "cluster/outbox/outbox.go", old: " && !g.since.After(since) {", new: " {",
		pkg: "cluster/agent", test: "TestLateWriteOutlivesRegistration",
	},
}
