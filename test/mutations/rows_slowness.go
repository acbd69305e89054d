package main

// slownessMutations hide a slow cluster, blame the wrong cause, or lose the owner of a load.
var slownessMutations = []mutation{
	{
		name: "slowness: an idle disk is never timed",
		file: "cluster/internal/slowness/watcher.go", old: "m.write == 0 && w.ProbeIdleDisk", new: "m.write < 0 && w.ProbeIdleDisk",
		pkg: "test/sim", test: "TestSlowEverywhere/idle-disks",
	}, {
		name: "slowness: a slow network becomes the usual one",
		file: "cluster/internal/slowness/watcher.go", old: "|| recent < usual.took", new: "|| recent != usual.took",
		pkg: "test/sim", test: "TestSlowEverywhere/idle-links",
	}, {
		name: "slowness: one hiccup begins an episode",
		file: "cluster/internal/slowness/detector.go", old: "case s.slow && d.record.Degraded:", new: "case s.slow:",
		pkg: "cluster/internal/slowness", test: "TestDetector",
	}, {
		name: "slowness: distant regions count as a slow network",
		file: "cluster/internal/slowness/samples.go", old: "usual+max(usual, slowExtra)", new: "slowExtra",
		pkg: "cluster/internal/slowness", test: "TestSamples",
	}, {
		name: "slowness: a starved node blames its disk",
		file: "cluster/internal/slowness/samples.go", old: "m.write-m.noise >= slowWrite", new: "m.write >= slowWrite",
		pkg: "cluster/internal/slowness", test: "TestSamples",
	}, {
		name: "slowness: a light load is called greedy",
		file: "cluster/health/findings_slowness.go", old: "load >= heavyLoad && ", new: "",
		pkg: "cluster/health", test: "TestFindGreedy",
	}, {
		name: "slowness: a follower's clients run scripts for free",
		file: "cluster/internal/propose/codec.go", old: "answer.Work[position] = int(min(d.Uint(), math.MaxInt32))", new: "answer.Work[position] = int(min(d.Uint(), math.MaxInt8))",
		pkg: "cluster", test: "TestWorkIsCharged",
	}, {
		name: "slowness: an agent's messages count as commands",
		file: "resp/stats_users.go", old: `"agent|")`, new: `"none|")`,
		pkg: "resp", test: "TestLoadByUser",
	},
}
