package main

// scanMutations break how the user of a session is found.
var scanMutations = []mutation{
	{
		name: "scan: accept a session with a damaged end",
		file: "fsm/session/scan/scan.go", old: "if !s.finished() {", new: "if false {",
		pkg: "fsm/session/scan", test: "TestRealValues",
	}, {
		name: "scan: take an object in the user's place for a logout",
		file: "fsm/session/scan/outline.go", old: "return leaf{kind: unfit}", new: "return leaf{kind: absent}",
		pkg: "fsm/session/scan", test: "TestRoundTrip",
	}, {
		name: "scan: inflate without a limit",
		file: "fsm/session/scan/inflate.go", old: "len(z.out)-z.start+n <= MaxValueBytes", new: "true",
		pkg: "fsm/session/scan", test: "TestInflateLimit",
	},
}
