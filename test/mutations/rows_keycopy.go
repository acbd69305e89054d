package main

// keycopyMutations break `holdfast import redis`.
var keycopyMutations = []mutation{
	{
		name: "keycopy ignores the target's clock",
		file: "cmd/node/internal/keycopy/clock.go", old: "deadline.UnixMilli()+c.ahead", new: "deadline.UnixMilli()",
		pkg: "cmd/node/internal/keycopy", test: "TestDeadlinesCrossClocks",
	},
	{
		name: "keycopy mirrors beyond the prefix and the pattern",
		file: "cmd/node/internal/keycopy/scan.go", old: "globEscapes.Replace(c.options.Prefix)+c.match()", new: `"*"`,
		pkg: "test/imports", test: "TestImportRedisMirror",
	},
	{
		name: "keycopy trusts the pieces of a list that has changed",
		file: "cmd/node/internal/keycopy/read.go", old: `command{"WATCH", it.key}`, new: `command{"EXISTS", it.key}`,
		pkg: "test/imports", test: "TestImportRedisLargeKeys",
	},
}
