// Package tools has the operator's subcommands, which query a running cluster or work on files, and then exit.
//
// Commands lists the subcommands, and each has a file of its name. Those that use a node's HTTP port share
// api_client.go, and those that use its Redis port share servers.go. For both, default_address.go falls back to the
// cluster of "holdfast local". This package reads flags and prints results; packages transfer, keycopy, migrate and
// backups do the work of the larger subcommands.
package tools

// Commands is the part of the command-line grammar that has the operator's tools, in the order in which --help lists
// them.
type Commands struct {
	Health   healthCommand   `cmd:"" group:"operate" help:"Check whether a node or an agent is ready; exit with status 1 if not."`
	Status   statusCommand   `cmd:"" group:"operate" help:"Show the cluster's health and members."`
	Debug    debugCommand    `cmd:"" group:"operate" help:"Write an archive for a bug report, without sessions or secrets."`
	MayStop  mayStopCommand  `cmd:"" group:"operate" help:"Check whether writes can continue without a node; exit with status 1 if not."`
	PreStop  preStopCommand  `cmd:"" group:"operate" help:"Keep a deleted Kubernetes pod running until its node may stop."`
	Member   memberCommand   `cmd:"" group:"operate" help:"List or remove members, or transfer leadership."`
	Upgrade  upgradeCommand  `cmd:"" group:"operate" help:"List what is left of an upgrade, finish it, or keep a rollback possible for longer."`
	Import   importCommand   `cmd:"" group:"data" help:"Import keys from another store into a cluster."`
	Migrate  migrateCommand  `cmd:"" group:"data" help:"Migrate an application from Redis to the cluster, or back, without downtime."`
	Backup   backupCommand   `cmd:"" group:"data" help:"Write a consistent snapshot to an RDB file."`
	Backups  backupsCommand  `cmd:"" group:"data" help:"List, trigger or verify the scheduled backups."`
	Sessions sessionsCommand `cmd:"" group:"operate" help:"Find the session preset that fits a store's keys, or list or revoke a user's sessions."`
	Recover  recoverCommand  `cmd:"" group:"data" help:"Rebuild a cluster from a surviving node after the majority is permanently lost."`
}
