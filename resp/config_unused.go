package resp

import "math"

// unusedParameters are parameters of Redis that have no meaning in Holdfast. Tools and configurations set them, so
// CONFIG SET accepts what Redis accepts, and CONFIG GET shows it. There are two exceptions: a parameter of the kind
// fixed keeps its value, because another would suggest a guarantee that Holdfast does not give, and one of the kind
// immutable cannot be changed in Redis either.
var unusedParameters = unusedRows([]unusedGroup{
	{unused, "Go's garbage collector manages the memory", []unusedRow{
		{"active-defrag-cycle-max", "25", integer(1, 99)},
		{"active-defrag-cycle-min", "1", integer(1, 99)},
		{"active-defrag-ignore-bytes", "104857600", memory(1, math.MaxInt64)},
		{"active-defrag-max-scan-fields", "1000", integer(1, math.MaxInt64)},
		{"active-defrag-threshold-lower", "10", integer(0, 1000)},
		{"active-defrag-threshold-upper", "100", integer(0, 1000)},
		{"activerehashing", "yes", yesNo},
		{"jemalloc-bg-thread", "yes", yesNo},
		{"lazyfree-lazy-eviction", "no", yesNo},
		{"lazyfree-lazy-expire", "no", yesNo},
		{"lazyfree-lazy-server-del", "no", yesNo},
		{"lazyfree-lazy-user-del", "no", yesNo},
		{"lazyfree-lazy-user-flush", "no", yesNo},
	}},
	{fixed, "Go's garbage collector manages the memory", []unusedRow{
		{"activedefrag", "no", yesNo},
	}},
	{unused, "the Raft log replaces the append-only file", []unusedRow{
		{"aof-disable-auto-gc", "no", yesNo},
		{"aof-load-truncated", "yes", yesNo},
		{"aof-rewrite-incremental-fsync", "yes", yesNo},
		{"aof-timestamp-enabled", "no", yesNo},
		{"aof-use-rdb-preamble", "yes", yesNo},
		{"auto-aof-rewrite-min-size", "67108864", memory(0, math.MaxInt64)},
		{"auto-aof-rewrite-percentage", "100", integer(0, math.MaxInt32)},
		{"no-appendfsync-on-rewrite", "no", yesNo},
	}},
	{unused, "nodes manage their own snapshots", []unusedRow{
		{"rdb-del-sync-files", "no", yesNo},
		{"rdb-save-incremental-fsync", "yes", yesNo},
		{"rdbcompression", "yes", yesNo},
		{"sanitize-dump-payload", "no", oneOf("no", "yes", "clients")},
		{"stop-writes-on-bgsave-error", "yes", yesNo},
	}},
	{unused, "nodes replicate with Raft, and none is a Redis replica", []unusedRow{
		{"min-replicas-max-lag", "10", integer(0, math.MaxInt32)},
		{"propagation-error-behavior", "ignore", oneOf("ignore", "panic", "panic-on-replicas")},
		{"repl-backlog-size", "1048576", memory(1, math.MaxInt64)},
		{"repl-backlog-ttl", "3600", integer(0, math.MaxInt64)},
		{"repl-disable-tcp-nodelay", "no", yesNo},
		{"repl-diskless-load", "disabled", oneOf("disabled", "on-empty-db", "swapdb")},
		{"repl-diskless-sync", "yes", yesNo},
		{"repl-diskless-sync-delay", "5", integer(0, math.MaxInt32)},
		{"repl-diskless-sync-max-replicas", "0", integer(0, math.MaxInt32)},
		{"repl-ping-replica-period", "10", integer(1, math.MaxInt32)},
		{"repl-timeout", "60", integer(1, math.MaxInt32)},
		{"replica-announced", "yes", yesNo},
		{"replica-ignore-disk-write-errors", "no", yesNo},
		{"replica-ignore-maxmemory", "yes", yesNo},
		{"replica-lazy-flush", "no", yesNo},
		{"replica-read-only", "yes", yesNo},
		{"replica-serve-stale-data", "yes", yesNo},
	}},
	{fixed, "nodes authenticate each other with certificates or a shared secret", []unusedRow{
		{"masterauth", "", text},
		{"masteruser", "", text},
		{"tls-cluster", "no", yesNo},
		{"tls-replication", "no", yesNo},
	}},
	{unused, "there are no slots: INFO says cluster_enabled:0", []unusedRow{
		{"cluster-allow-pubsubshard-when-down", "yes", yesNo},
		{"cluster-allow-reads-when-down", "no", yesNo},
		{"cluster-allow-replica-migration", "yes", yesNo},
		{"cluster-announce-bus-port", "0", integer(0, 65535)},
		{"cluster-announce-human-nodename", "", text},
		{"cluster-link-sendbuf-limit", "0", memory(0, math.MaxInt64)},
		{"cluster-migration-barrier", "1", integer(0, math.MaxInt32)},
		{"cluster-node-timeout", "15000", integer(0, math.MaxInt64)},
		{"cluster-replica-validity-factor", "10", integer(0, math.MaxInt32)},
		{"cluster-require-full-coverage", "yes", yesNo},
	}},
	{unused, "it tunes Redis internals that this server does not have", []unusedRow{
		{"active-expire-effort", "1", integer(1, 10)},
		{"crash-log-enabled", "yes", yesNo},
		{"crash-memcheck-enabled", "yes", yesNo},
		{"dynamic-hz", "yes", yesNo},
		{"hz", "10", integer(0, math.MaxInt32)},
		{"ignore-warnings", "", text},
		{"lazyexpire-nested-arbitrary-keys", "yes", yesNo},
		{"list-compress-depth", "0", integer(0, math.MaxInt32)},
		{"max-new-connections-per-cycle", "10", integer(1, 1000)},
		{"max-new-tls-connections-per-cycle", "1", integer(1, 1000)},
		{"proc-title-template", "{title} {listen-addr} {server-mode}", text},
		{"shutdown-timeout", "10", integer(0, math.MaxInt32)},
	}},
	{unused, "scripts are bounded by deterministic limits", []unusedRow{
		{"busy-reply-threshold", "5000", integer(0, math.MaxInt64)},
	}},
	{fixed, "clients are told the address of the flag --announce", []unusedRow{
		{"cluster-announce-hostname", "", hostname},
		{"cluster-announce-ip", "", text},
		{"cluster-announce-port", "0", integer(0, 65535)},
		{"cluster-announce-tls-port", "0", integer(0, 65535)},
		{"cluster-preferred-endpoint-type", "ip", oneOf("ip", "hostname", "unknown-endpoint")},
		{"replica-announce-ip", "", text},
		{"replica-announce-port", "0", integer(0, 65535)},
	}},
	{fixed, "any voter can become the leader", []unusedRow{
		{"cluster-replica-no-failover", "no", yesNo},
		{"replica-priority", "100", integer(0, math.MaxInt32)},
	}},
	{fixed, "a node's log is not filtered", []unusedRow{
		{"hide-user-data-from-log", "no", yesNo},
	}},
	{fixed, "SORT compares bytes", []unusedRow{
		{"locale-collate", "", text},
	}},
	{fixed, "the operating system's service manager sets it", []unusedRow{
		{"oom-score-adj", "no", oneOf("no", "yes", "relative", "absolute")},
		{"oom-score-adj-values", "0 200 800", numbers(3, -2000, 2000, "Invalid oom-score-adj-values, elements must be between -2000 and 2000.")},
	}},
	{fixed, "a stopping node transfers leadership first, and every write is already on disk", []unusedRow{
		{"shutdown-on-sigint", "default", oneOf("default", "save", "nosave", "now", "force")},
		{"shutdown-on-sigterm", "default", oneOf("default", "save", "nosave", "now", "force")},
	}},
	{fixed, "Go's TLS has no such setting", []unusedRow{
		{"tls-ca-cert-dir", "", text},
		{"tls-ciphers", "", text},
		{"tls-ciphersuites", "", text},
		{"tls-client-cert-file", "", text},
		{"tls-client-key-file", "", text},
		{"tls-client-key-file-pass", "", text},
		{"tls-dh-params-file", "", text},
		{"tls-key-file-pass", "", text},
		{"tls-prefer-server-ciphers", "no", yesNo},
		{"tls-session-cache-size", "20480", integer(0, math.MaxInt32)},
		{"tls-session-cache-timeout", "300", integer(0, math.MaxInt32)},
		{"tls-session-caching", "yes", yesNo},
	}},
	{fixed, "the operating system chooses the address", []unusedRow{
		{"bind-source-addr", "", text},
	}},
	{immutable, "", []unusedRow{
		{"always-show-logo", "no", yesNo},
		{"aof_rewrite_cpulist", "", text},
		{"appenddirname", "appendonlydir", text},
		{"appendfilename", "appendonly.aof", text},
		{"bgsave_cpulist", "", text},
		{"bio_cpulist", "", text},
		{"cluster-config-file", "nodes.conf", text},
		{"cluster-port", "0", text},
		{"daemonize", "no", yesNo},
		{"disable-thp", "yes", yesNo},
		{"enable-debug-command", "no", text},
		{"enable-module-command", "no", text},
		{"enable-protected-configs", "no", text},
		{"io-threads", "1", text},
		{"io-threads-do-reads", "no", yesNo},
		{"logfile", "", text},
		{"pidfile", "", text},
		{"rdbchecksum", "yes", yesNo},
		{"replicaof", "", text},
		{"server_cpulist", "", text},
		{"set-proc-title", "yes", yesNo},
		{"socket-mark-id", "0", text},
		{"supervised", "no", text},
		{"syslog-enabled", "no", yesNo},
		{"syslog-facility", "local0", text},
		{"syslog-ident", "redis", text},
		{"tcp-backlog", "511", text},
		{"unixsocket", "", text},
		{"unixsocketperm", "0", text},
	}},
})

// unusedGroup is a group of Redis's CONFIG parameters that have no effect in Holdfast. They share a parameterKind and
// an explanatory note.
type unusedGroup struct {
	kind parameterKind
	note string
	rows []unusedRow
}

type unusedRow struct {
	name, standard string // standard is the default value in Redis
	parse          func(string) (string, error)
}

func unusedRows(groups []unusedGroup) (list []parameter) {
	for _, g := range groups {
		for _, r := range g.rows {
			value := constant(r.standard)
			if g.kind == unused {
				value = stored(r.name, r.standard)
			}
			list = append(list, parameter{r.name, g.kind, value, r.parse, g.note})
		}
	}
	return list
}
