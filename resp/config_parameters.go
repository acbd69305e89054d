package resp

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// parameterKind says what CONFIG SET does with a parameter.
type parameterKind uint8

const (
	replicated parameterKind = iota // CONFIG SET changes the value on every node, permanently
	agreed                          // like replicated, but only if every node knows the parameter, because the keyspace depends on it
	unused                          // CONFIG SET stores the value, but it has no effect in Holdfast
	fixed                           // CONFIG SET accepts only the current value, because the server cannot work otherwise
	immutable                       // CONFIG SET always fails, as in Redis, because the value is fixed when the process starts
	protected                       // CONFIG SET always fails, as in Redis, because the parameter names files of the node
)

// parameter is one parameter of CONFIG GET and SET. docs/reference/commands.md#parameters is generated from the list of
// parameters.
type parameter struct {
	name  string
	kind  parameterKind
	value func(*Server) string
	parse func(string) (string, error) // validates a value, and returns it in its normal form
	note  string                       // why an unused parameter has no effect, or why a fixed one has no other value
}

// parameters has all parameters of redis.conf up to Redis 7.4, and Holdfast's own, sorted by name.
var parameters = sortedParameters(unusedParameters, limitParameters(), []parameter{
	{"acl-pubsub-default", fixed, constant("resetchannels"), oneOf("allchannels", "resetchannels"), "grant channels with ACL SETUSER"},
	{"aclfile", immutable, func(s *Server) string { return s.cfg.ACLFile }, text, ""},
	{"acllog-max-len", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().aclLogMax) },
		integer(0, math.MaxInt64), ""},
	{"appendfsync", fixed, constant("always"), oneOf("everysec", "always", "no"), inLog},
	{"appendonly", fixed, constant("yes"), yesNo, inLog},
	{"bind", fixed, func(s *Server) string { return s.cfg.Bind }, text, isFlag},
	{outputLimits, replicated, func(s *Server) string { return s.settings.Load().output.String() }, text,
		"only the pubsub class has an effect, up to the limits set by flags"},
	{"client-query-buffer-limit", fixed, func(s *Server) string { return fmt.Sprint(s.limits().QueryBufferBytes) },
		memory(1<<20, math.MaxInt64), isFlag},
	{"cluster-enabled", immutable, func(s *Server) string { return yesOrNo(s.cfg.EmulateCluster) }, yesNo, ""},
	agreedParameter(fsm.DatabasesSetting, fmt.Sprint(fsm.Databases), integer(fsm.Databases, fsm.MaxDatabases)),
	{"dbfilename", protected, constant("dump.rdb"), text, ""},
	{"dir", protected, func(s *Server) string { return s.cfg.Dir }, text, ""},
	encodingParameter("hash-max-listpack-entries", integer(0, math.MaxInt64)),
	encodingParameter("hash-max-listpack-value", memory(0, math.MaxInt64)),
	encodingParameter("hll-sparse-max-bytes", memory(0, math.MaxInt64)),
	{"latency-monitor-threshold", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().latencyThreshold) },
		integer(0, math.MaxInt64), ""},
	{"latency-tracking", replicated, func(s *Server) string { return yesOrNo(s.settings.Load().latencyTracking) }, yesNo, ""},
	{latencyPercentiles, replicated, func(s *Server) string { return strings.Join(s.settings.Load().percentiles, " ") }, percentiles, ""},
	agreedParameter("lfu-decay-time", "1", integer(0, math.MaxInt32)),
	agreedParameter("lfu-log-factor", "10", integer(0, math.MaxInt32)),
	encodingParameter("list-max-listpack-size", integer(math.MinInt32, math.MaxInt32)),
	{"loglevel", fixed, constant("notice"), oneOf("debug", "verbose", "notice", "warning"), isFlag},
	{"maxclients", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().maxClients) }, integer(1, math.MaxUint32), ""},
	agreedParameter(fsm.MaxMemorySetting, "0", memory(0, math.MaxInt64)), // 0 means as much memory as the nodes have
	{"maxmemory-clients", fixed, constant("0"), memoryOrPercent, "each connection has limits of its own: see --help"},
	agreedParameter("maxmemory-eviction-tenacity", "10", integer(0, 100)),
	agreedParameter(fsm.MaxMemoryPolicySetting, "noeviction", oneOf("volatile-lru", "volatile-lfu", "volatile-random",
		"volatile-ttl", "allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction")),
	agreedParameter("maxmemory-samples", "5", integer(1, math.MaxInt32)),
	{"min-replicas-to-write", fixed, constant("0"), integer(0, math.MaxInt32), "every write requires a quorum"},
	{fsm.NotifySetting, replicated, func(s *Server) string {
		letters, _ := s.store.Setting(fsm.NotifySetting)
		classes, _ := fsm.ParseEventClasses(letters)
		return classes.String()
	}, eventClasses, "the class m, for key misses, is refused"},
	{"port", fixed, func(s *Server) string { return fmt.Sprint(s.cfg.Port) }, integer(0, 65535), isFlag},
	{"proto-max-bulk-len", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().maxBulk) },
		memory(1<<20, math.MaxInt64), ""},
	{"protected-mode", replicated, func(s *Server) string { return yesOrNo(s.settings.Load().protectedMode) }, yesNo, ""},
	{"requirepass", replicated, (*Server).requirePass, password, ""},
	{"save", fixed, constant(""), savePoints, "snapshots are triggered by the size of the Raft log"},
	{SentinelNames, replicated, func(s *Server) string { return s.settings.Load().sentinelNames }, ParseSentinelNames,
		"not in Redis: the names of the master for [Sentinel clients](../guide/connect.md#sentinel-mode)"},
	{fsm.SessionHistorySetting, agreed, stored(fsm.SessionHistorySetting, fmt.Sprint(fsm.MaxSessionHistory)), integer(0, fsm.MaxSessionHistory),
		"not in Redis: for how long the [history of sessions](sessions.md#session-history) keeps an entry; 0 turns it off"},
	encodingParameter("set-max-intset-entries", integer(0, math.MaxInt64)),
	encodingParameter("set-max-listpack-entries", integer(0, math.MaxInt64)),
	encodingParameter("set-max-listpack-value", memory(0, math.MaxInt64)),
	{"slowlog-log-slower-than", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().slowerThan) },
		integer(-1, math.MaxInt64), ""},
	{"slowlog-max-len", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().slowLogMax) },
		integer(0, math.MaxInt64), ""},
	encodingParameter("stream-node-max-bytes", memory(0, math.MaxInt64)),
	encodingParameter("stream-node-max-entries", integer(0, math.MaxInt64)),
	{"tcp-keepalive", replicated, func(s *Server) string { return wholeSeconds(s.settings.Load().keepAlive) },
		integer(0, math.MaxInt32), ""},
	{"timeout", replicated, func(s *Server) string { return wholeSeconds(s.settings.Load().idleTimeout) }, integer(0, math.MaxInt32), ""},
	{"tls-auth-clients", fixed, func(s *Server) string { return s.cfg.TLS.AuthClients }, oneOf("no", "yes", "optional"), isFlag},
	{"tls-auth-clients-user", fixed, func(s *Server) string {
		if s.cfg.CertificateUsers {
			return "CN"
		}
		return "off"
	}, text, isFlag},
	{"tls-ca-cert-file", fixed, func(s *Server) string { return s.cfg.TLS.CAFile }, text, isFlag},
	{"tls-cert-file", fixed, func(s *Server) string { return s.cfg.TLS.CertFile }, text, isFlag},
	{"tls-key-file", fixed, func(s *Server) string { return s.cfg.TLS.KeyFile }, text, isFlag},
	{"tls-port", fixed, func(s *Server) string { return fmt.Sprint(s.cfg.TLS.Port) }, integer(0, 65535), isFlag},
	{"tls-protocols", fixed, constant("TLSv1.2 TLSv1.3"), text, "older TLS versions are insecure"},
	{"tracking-table-max-keys", replicated, func(s *Server) string { return fmt.Sprint(s.settings.Load().trackedKeys) },
		integer(0, math.MaxInt64), ""},
	encodingParameter("zset-max-listpack-entries", integer(0, math.MaxInt64)),
	encodingParameter("zset-max-listpack-value", memory(0, math.MaxInt64)),
})

// These are the texts of parameter.note that several parameters share.
const (
	inLog  = "every write is fsynced on a majority before it is acknowledged"
	isFlag = "it is set by a command-line flag"
)

const (
	latencyPercentiles = "latency-tracking-info-percentiles"
	outputLimits       = "client-output-buffer-limit"
)

// oldNames maps the former names of Redis parameters to their current names. Redis still accepts the former names, and
// CONFIG GET shows them too.
var oldNames = map[string]string{
	"cluster-slave-no-failover":     "cluster-replica-no-failover",
	"cluster-slave-validity-factor": "cluster-replica-validity-factor",
	"hash-max-ziplist-entries":      "hash-max-listpack-entries",
	"hash-max-ziplist-value":        "hash-max-listpack-value",
	"list-max-ziplist-size":         "list-max-listpack-size",
	"lua-time-limit":                "busy-reply-threshold",
	"min-slaves-max-lag":            "min-replicas-max-lag",
	"min-slaves-to-write":           "min-replicas-to-write",
	"repl-ping-slave-period":        "repl-ping-replica-period",
	"slave-announce-ip":             "replica-announce-ip",
	"slave-announce-port":           "replica-announce-port",
	"slave-ignore-maxmemory":        "replica-ignore-maxmemory",
	"slave-lazy-flush":              "replica-lazy-flush",
	"slave-priority":                "replica-priority",
	"slave-read-only":               "replica-read-only",
	"slave-serve-stale-data":        "replica-serve-stale-data",
	"slaveof":                       "replicaof",
	"zset-max-ziplist-entries":      "zset-max-listpack-entries",
	"zset-max-ziplist-value":        "zset-max-listpack-value",
}

// parameterNames are the names of all parameters, including the former names, sorted.
var parameterNames = func() []string {
	names := slices.Collect(maps.Keys(oldNames))
	for _, p := range parameters {
		names = append(names, p.name)
	}
	slices.Sort(names)
	return names
}()

func sortedParameters(lists ...[]parameter) []parameter {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b parameter) int { return strings.Compare(a.name, b.name) })
	return all
}

// agreedParameter returns a parameter that only the keyspace uses, and that every node must therefore support (the
// parameterKind agreed). The second argument is its default value.
func agreedParameter(name, otherwise string, parse func(string) (string, error)) parameter {
	return parameter{name, agreed, stored(name, otherwise), parse, ""}
}

// encodingParameter returns a parameter, such as hash-max-listpack-entries, that limits a compact encoding of Redis.
func encodingParameter(name string, parse func(string) (string, error)) parameter {
	standard, _ := fsm.EncodingSetting(name)
	return agreedParameter(name, standard, parse)
}

// limitParameters returns the parameters that limit a single request. Redis does not have them.
func limitParameters() (all []parameter) {
	for _, l := range fsm.LimitSettings() {
		parse := integer
		if l.Name == fsm.ScriptMemorySetting {
			parse = memory
		}
		p := agreedParameter(l.Name, fmt.Sprint(l.Default), parse(int64(l.Min), int64(l.Max)))
		p.note = "not in Redis: see [Limits](limits.md#settings)"
		all = append(all, p)
	}
	return all
}

func isLimit(name string) bool {
	return slices.ContainsFunc(fsm.LimitSettings(), func(l fsm.LimitSetting) bool { return l.Name == name })
}

// stored returns a function that reads the value that CONFIG SET has stored for the named parameter. The second
// argument is the default, for when no value is stored.
func stored(name, otherwise string) func(*Server) string {
	return func(s *Server) string {
		if v, ok := s.store.Setting(name); ok {
			return v
		}
		return otherwise
	}
}

// configError is the last part of an error of CONFIG SET, in the words of Redis.
type configError string

func (c configError) Error() string { return string(c) }

// findParameter finds a parameter by its name in lower case, or by an old name. It returns nil if there is none.
func findParameter(name string) *parameter {
	if now, old := oldNames[name]; old {
		name = now
	}
	i, found := slices.BinarySearchFunc(parameters, name, func(p parameter, name string) int { return strings.Compare(p.name, name) })
	if !found {
		return nil
	}
	return &parameters[i]
}

// check returns a value for CONFIG SET in its normal form, or an error if it is not allowed.
func (p *parameter) check(s *Server, value string) (string, error) {
	switch p.kind {
	case immutable:
		return "", configError("can't set immutable config")
	case protected:
		return "", configError("can't set protected config")
	}
	value, err := p.parse(value)
	switch {
	case err != nil:
		return "", err
	case len(value) > maxParameterBytes:
		return "", fmt.Errorf("argument must not be longer than %d bytes", maxParameterBytes)
	case p.kind == fixed && value != p.value(s):
		return "", fmt.Errorf("this server supports no value but '%s': %s", p.value(s), p.note)
	case p.kind == agreed && value != p.value(s) && !p.isKnownSoon(s):
		return "", p.errUnknown(s.store.Status())
	case mostAllowed[p.name] != 0 && mustInt(value) > mostAllowed[p.name]:
		return "", fmt.Errorf("this server allows at most %d", mostAllowed[p.name])
	case p.name == "maxclients" && mustInt(value) > int64(s.cfg.ClientCeiling()):
		const advice = "The operating system is not able to handle the specified number of clients, try with %d"
		return "", configError(fmt.Sprintf(advice, s.cfg.ClientCeiling()))
	case p.name == "proto-max-bulk-len" && mustInt(value) > s.limits().QueryBufferBytes:
		return "", fmt.Errorf("argument must not exceed client-query-buffer-limit, which is %d", s.limits().QueryBufferBytes)
	case p.name == outputLimits:
		limits, err := s.settings.Load().output.with(value)
		return limits.String(), err
	}
	return value, nil
}

// isKnownSoon waits up to a second until every node is known to support the parameter, and reports whether that
// happened. It waits because this node may not yet have heard from nodes that have just started.
func (p *parameter) isKnownSoon(s *Server) bool {
	for deadline := time.Now().Add(time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if p.isKnown(s.store.Status()) {
			return true
		}
	}
	return false
}

// isKnown reports whether every node supports a parameter on which the keyspace depends (the parameterKind agreed).
func (p *parameter) isKnown(status Status) bool {
	if _, ok := fsm.EncodingSetting(p.name); ok {
		return status.LimitsEncodings
	}
	if isLimit(p.name) {
		return status.Version >= fsm.VersionLimitSettings
	}
	if p.name == fsm.DatabasesSetting {
		return status.Version >= fsm.VersionDatabases
	}
	return status.LimitsMemory
}

// errUnknown returns the error of CONFIG SET for a parameter that some node does not support yet.
func (p *parameter) errUnknown(status Status) error {
	if p.name == fsm.DatabasesSetting {
		return fmt.Errorf("more than %d databases need cluster version %d, and the cluster runs version %d: see INFO raft",
			fsm.Databases, fsm.VersionDatabases, status.Version)
	}
	return errors.New("a node of an earlier version does not know this parameter. Upgrade all nodes first")
}

// mostAllowed has the highest values of parameters that cost memory or time. Redis has no such limits.
var mostAllowed = map[string]int64{"acllog-max-len": 1 << 16, "maxclients": 1e6, "maxmemory-samples": 64, "slowlog-max-len": 1 << 17}

// maxParameterBytes limits the length of a parameter's value, because every node keeps the values in memory.
const maxParameterBytes = 1024

// requirePass returns the hash of the default user's first password, or "" if it has none.
func (s *Server) requirePass() string {
	if user := s.accounts.user("default"); len(user.Passwords) > 0 {
		return "#" + user.Passwords[0]
	}
	return ""
}
