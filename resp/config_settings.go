package resp

import (
	"strconv"
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// settings are the values in force for the server's connections. Most are parameters, which come from CONFIG SET or
// else from Config; the others are fixed limits and replicated state such as the migration's.
type settings struct {
	maxClients  int
	aclLogMax   int
	idleTimeout time.Duration
	keepAlive   time.Duration
	maxBulk     int64

	// At a node, the limits queryBuffer, maxArguments, maxInline and pubsubBytes come from Config. An agent adopts
	// those of its node.
	queryBuffer  int64
	maxArguments int
	maxInline    int
	pubsubBytes  int64 // upper bound, in bytes, on the pubsub hard limit of client-output-buffer-limit

	databases     int64
	sentinelNames string // master names for Sentinel clients, separated by commas

	protectedMode bool
	migration     status.Migration

	// key prefixes with any touch policy, and with a policy that allows local touches, each encoded as fsm.Prefixes
	touched, touchedLocally string

	slowerThan       int64 // threshold of the slow log, in microseconds; negative if the log is off
	slowLogMax       int64
	latencyThreshold int64 // threshold of latency events, in milliseconds; 0 if none are recorded
	latencyTracking  bool  // whether INFO and LATENCY HISTOGRAM show each command's histogram
	percentiles      []string

	output      clientOutput
	trackedKeys int64 // how many keys the server tracks at most for CLIENT TRACKING; 0 means as many as fit
}

// loadSettings reads the settings from the Store into s.settings. It runs every 100 ms, and
// also where a change has to be seen at once.
func (s *Server) loadSettings() *settings {
	number := func(name string, otherwise int64) int64 {
		if v, ok := s.store.Setting(name); ok {
			if n, err := strconv.ParseInt(v, 10, 64); err == nil {
				return n
			}
		}
		return otherwise
	}
	seconds := func(name string, otherwise time.Duration) time.Duration {
		return time.Duration(number(name, int64(otherwise/time.Second))) * time.Second
	}
	yes := func(name string, otherwise bool) bool {
		if v, ok := s.store.Setting(name); ok {
			return v == "yes"
		}
		return otherwise
	}
	output := s.limits().defaultOutput(s.cfg.PubSubSoftTime)
	if v, ok := s.store.Setting(outputLimits); ok {
		output, _ = output.with(v)
	}
	set := &settings{
		maxClients:  min(int(number("maxclients", int64(s.cfg.MaxClients))), s.cfg.ClientCeiling()),
		aclLogMax:   int(number("acllog-max-len", 128)),
		idleTimeout: seconds("timeout", s.cfg.IdleTimeout),
		keepAlive:   seconds("tcp-keepalive", s.cfg.KeepAlive),
		maxBulk:     number("proto-max-bulk-len", s.limits().MaxBulkBytes),

		queryBuffer:  min(number(nodeQueryBuffer, s.limits().QueryBufferBytes), s.limits().InflightBytes),
		maxArguments: int(number(nodeArguments, int64(s.cfg.MaxArguments))),
		maxInline:    int(number(nodeInline, int64(s.cfg.MaxInlineBytes))),
		pubsubBytes:  number(nodePubSubBytes, s.limits().PubSubHardBytes),

		databases:     number(fsm.DatabasesSetting, fsm.Databases),
		sentinelNames: s.sentinelNames(),

		protectedMode: yes("protected-mode", s.cfg.ProtectedMode),
		migration:     migrationOf(s.store),

		slowerThan:       number("slowlog-log-slower-than", 10000),
		slowLogMax:       number("slowlog-max-len", 128),
		latencyThreshold: number("latency-monitor-threshold", 0),
		latencyTracking:  yes("latency-tracking", true),
		percentiles:      strings.Fields(stored(latencyPercentiles, "50 99 99.9")(s)),

		output:      output,
		trackedKeys: number("tracking-table-max-keys", 1000000),
	}
	set.touched, _ = s.store.Setting(fsm.TouchSetting)
	set.touchedLocally, _ = s.store.Setting(fsm.LocalTouchSetting)
	s.grants.SetPrefixes(fsm.Prefixes(set.touchedLocally))
	s.settings.Store(set)
	return set
}
