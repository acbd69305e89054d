package resp

import (
	"strconv"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// These are the setting names under which a node tells agents the limits that its command-line flags set. They exist as
// settings only in an agent's Store.
const (
	nodeQueryBuffer = "node-query-buffer-bytes"
	nodeArguments   = "node-max-arguments"
	nodeInline      = "node-max-inline-bytes"
	nodePubSubBytes = "node-pubsub-hard-bytes"
)

// agentOverhead is an upper bound on the bytes that an agent's message adds to a client's command.
const agentOverhead = 256

// forAgent returns the size limit of an agent's message, and the settings that an agent needs to treat its clients as
// this node would. They omit maxclients and protected mode, which an agent sets itself.
func (set *settings) forAgent() (maxMessage int, applied []agentproto.Setting) {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	all := [][2]string{
		{nodeQueryBuffer, number(set.queryBuffer - agentOverhead)},
		{nodeArguments, number(int64(set.maxArguments))},
		{nodeInline, number(int64(set.maxInline))},
		{nodePubSubBytes, number(set.pubsubBytes)},
		{"proto-max-bulk-len", number(set.maxBulk)},
		{outputLimits, set.output.String()},
		{"timeout", number(int64(set.idleTimeout / time.Second))},
		{"tcp-keepalive", number(int64(set.keepAlive / time.Second))},
		{"slowlog-log-slower-than", number(set.slowerThan)},
		{"slowlog-max-len", number(set.slowLogMax)},
		{"latency-monitor-threshold", number(set.latencyThreshold)},
		{"latency-tracking", yesOrNo(set.latencyTracking)},
		{latencyPercentiles, strings.Join(set.percentiles, " ")},
		{"tracking-table-max-keys", number(set.trackedKeys)},
		{fsm.DatabasesSetting, number(set.databases)},
		{SentinelNames, set.sentinelNames},
		{status.TruthSetting, string(set.migration.Truth())},
		{fsm.TouchSetting, set.touched},
		{fsm.LocalTouchSetting, set.touchedLocally},
	}
	for _, setting := range all {
		applied = append(applied, agentproto.Setting{Name: setting[0], Value: setting[1]})
	}
	return int(set.queryBuffer - 64), applied // reserve 64 bytes for the word AGENT, its subcommand and their RESP length prefixes
}
