package main

// exposureMutations expose sessions to a host's other users, to readers of a tool's output, or to writers of a bucket.
var exposureMutations = []mutation{
	{
		name: "keep a socket's connections although its group has changed",
		file: "resp/restart_state.go", old: "s.SocketAccess != cfg.SocketAccess", new: "false",
		pkg: "test/e2e", test: "TestAgentAdmitsOnlyItsGroup",
	}, {
		name: "keep a socket's backlog although its group has changed",
		file: "cmd/node/internal/systemd/store.go", old: "stored != label", new: "stored != label && false",
		pkg: "test/e2e", test: "TestAgentAdmitsOnlyItsGroup",
	}, {
		name: "let the image reopen the port of a socket-only agent",
		file: "cmd/node/internal/cli/image.go", old: "own.value == NoAddress, ", new: "",
		pkg: "cmd/node", test: "TestImageDoesNotReopenThePort",
	}, {
		name: "print whole keys unasked",
		file: "internal/keytext/keytext.go", old: "if whole {", new: "if true {",
		pkg: "test/e2e", test: "TestNothingPrintsASessionID",
	}, {
		name: "take an id within whole keys for their prefix",
		file: "internal/detect/keys.go", old: "n < 2 && mayBeID(", new: "false && n < 2 && mayBeID(",
		pkg: "internal/detect", test: "TestIDWithinAKeyIsNoPrefix",
	}, {
		name: "take a name before the only session's id for an id",
		file: "internal/detect/keys.go", old: "if !precedesID {", new: "if true {",
		pkg: "internal/detect", test: "TestNamesStayInThePrefix",
	}, {
		name: "accept plaintext under an encrypted name",
		file: "cmd/node/backups/destination.go", old: "&& hasEncryptedName(name)", new: "&& false",
		pkg: "cmd/node/backups", test: "TestPlaintextWhereNoNodeWritesIt",
	}, {
		name: "restore a plaintext backup that follows an encrypted one",
		file: "cmd/node/backups/plaintext.go", old: "i >= 0 && r.name == \"\"", new: "i >= 0 && false",
		pkg: "cmd/node/backups", test: "TestPlaintextBackupUnderAPlainName",
	}, {
		name: "adopt S3 keys that the server rejects",
		file: "cmd/node/backups/store/s3_keys.go", old: "&& r.rejectsCredentials()", new: "&& false",
		pkg: "cmd/node/backups/store", test: "TestReplacedKeysFile",
	},
}
