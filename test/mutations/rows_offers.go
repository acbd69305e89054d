package main

// offerMutations take a condition of the early commit away, or hide an offer from reads.
var offerMutations = []mutation{
	{
		name: "offer: an entry that is no command",
		file: "cluster/internal/offer/ledger.go", old: "last.Type != raft.LogCommand", new: "false",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: an entry of an earlier term",
		file: "cluster/internal/offer/ledger.go", old: "last.Term != sent.Term", new: "false",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: before the leader's fsync",
		file: "cluster/internal/offer/ledger.go", old: "l.WaitDurable(last.Index)", new: "error(nil)",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: before the term has a commit",
		file: "cluster/internal/offer/ledger.go", old: "l.Replica.AppliedTerm() != term", new: "false",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: during a change of voters",
		file: "cluster/internal/offer/ledger.go", old: "l.configuration.Store(entry.Index)", new: "",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: to a non-voter",
		file: "cluster/internal/offer/ledger.go", old: " && slices.Contains(others, id)", new: "",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: from a non-voter",
		file: "cluster/internal/offer/ledger.go", old: "l.Group.IsVoter() && ", new: "",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: among five voters",
		file: "cluster/internal/offer/ledger.go", old: "need == 1", new: "need >= 1",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: beside a full disk",
		file: "cluster/internal/offer/ledger.go", old: " && !l.anyImpaired(others)", new: "",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: to an earlier release",
		file: "cluster/internal/offer/ledger.go", old: ">= fsm.VersionCommitOffers", new: ">= fsm.Version(0)",
		pkg: "cluster/internal/offer", test: "TestConditions",
	}, {
		name: "offer: to another process",
		file: "cluster/internal/transport/entries.go", old: "conn.boot != to.Boot || ", new: "",
		pkg: "cluster/internal/transport", test: "TestRecipientOfOffer",
	}, {
		name: "offer: without the term's history",
		file: "cluster/internal/transport/entries.go", old: " || acceptedHistoryOf(to).Load() != sent.Term", new: "",
		pkg: "cluster/internal/transport", test: "TestRecipientOfOffer",
	}, {
		name: "offer: taken for an acknowledgement",
		file: "cluster/internal/transport/entries.go", old: "\tif err := conn.write(offerFrame", new: "\tt.acknowledged(to, offer)\n\tif err := conn.write(offerFrame",
		pkg: "cluster/internal/transport", test: "TestRecipientOfOffer",
	}, {
		name: "offer: never made",
		file: "cluster/internal/transport/pipeline.go", old: "p.transport.offerCommit(p.conn, call.to, request)", new: "",
		pkg: "cluster", test: "TestOffersWithSlowDisks",
	}, {
		name: "offer: left out of the read index",
		file: "cluster/internal/readindex/follower.go", old: "max(committed, offers.Last())", new: "committed",
		pkg: "cluster", test: "TestReadsSeeEarlyAnswers",
	}, {
		name: "offer: loaded after the confirmation",
		file: "cluster/internal/readindex/follower.go", old: "\tcommitted := point.Index\n", new: "\tcommitted := point.Index\n\toffers = x.Offers.Made()\n",
		pkg: "cluster/internal/readindex", test: "TestTermEndsAfterConfirmation",
	}, {
		name: "offer: kept beyond its term",
		file: "cluster/internal/offer/reads.go", old: " || r.CurrentTerm() != made.term", new: "",
		pkg: "cluster/internal/offer", test: "TestOffersBelongToTheirTerm",
	}, {
		name: "offer: displaced by one of a past term",
		file: "cluster/internal/offer/ledger.go", old: "term < was.term", new: "false",
		pkg: "cluster/internal/offer", test: "TestOffersBelongToTheirTerm",
	}, {
		name: "offer: awaited in a later term",
		file: "cluster/internal/offer/reads.go", old: " || r.CurrentTerm() != open.term", new: "",
		pkg: "cluster/internal/offer", test: "TestResolve",
	}, {
		name: "offer: denied by another directory",
		file: "cluster/internal/offer/reads.go", old: " && r.directory == other.directory", new: "",
		pkg: "cluster/internal/offer", test: "TestResolve",
	}, {
		name: "offer: stops reads with full disks",
		file: "cluster/internal/offer/reads.go", old: "\t\tl.lowerToStored(ctx, open.to)\n", new: "",
		pkg: "test/sim", test: "TestReadsAcrossZonesWhenFull",
	}, {
		name: "offer: answer with other requests' results",
		file: "cluster/internal/write/batch_sender.go", old: " && result.Seq == seq", new: "",
		pkg: "cluster/internal/write", test: "TestBatchSenderMatchesResults",
	},
}
