package resp

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/fsm"
)

// section is a section of INFO.
type section struct {
	name  string
	extra bool // not a default section: shown only for "all", "everything" or its own name
	node  bool // describes the data or the cluster, so an agent shows its node's section
	lines func(c *conn, status *Status, add adder)
}

// ofServer adapts a function that writes a section of INFO without regard to the connection, for use as section.lines.
func ofServer(lines func(*Server, *Status, adder)) func(*conn, *Status, adder) {
	return func(c *conn, status *Status, add adder) { lines(c.server, status, add) }
}

// adder adds a line "name:value" to the text of INFO or CLUSTER INFO.
type adder func(name string, value any)

var infoSections = []section{
	{"Server", false, false, infoServer},
	{"Clients", false, false, ofServer(infoClients)},
	{"Memory", false, true, ofServer(infoMemory)},
	{"Persistence", false, true, ofServer(infoPersistence)},
	{"Stats", false, false, ofServer(infoStats)},
	{"Replication", false, true, infoReplication},
	{"CPU", false, false, ofServer(infoCPU)},
	{"Modules", false, false, func(*conn, *Status, adder) {}},
	{"Commandstats", true, false, ofServer(infoCommandStats)},
	{"Errorstats", false, false, ofServer(infoErrorStats)},
	{"Latencystats", true, false, ofServer(infoLatencyStats)},
	{"Cluster", false, false, infoCluster},
	{"Raft", false, true, ofServer(infoRaft)},
	{"Keyspace", false, true, ofServer(infoKeyspace)},
}

func infoCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	sections := askedSections(infoSections, args)
	has := func(name string) bool {
		return slices.ContainsFunc(sections, func(s section) bool { return s.name == name })
	}
	if has("Keyspace") && !has("Persistence") { // without loading:1 beside it, an empty section would mean an empty store
		if err := c.server.awaitLoaded(c.ctx); err != nil {
			return nil, err
		}
	}
	texts := c.server.role.infoSections(c, sections)
	return verbatim(strings.Join(texts, "\r\n")), nil
}

// askedSections returns the sections that INFO asks for, in their usual order. Like Redis it ignores unknown names.
func askedSections(sections []section, args [][]byte) []section {
	standard, all := len(args) == 1, false
	named := make(map[string]bool)
	for _, arg := range args[1:] {
		switch name := strings.ToLower(string(arg)); name {
		case "default":
			standard = true
		case "all", "everything":
			all = true
		default:
			named[name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(sections), func(s section) bool {
		return !(all || standard && !s.extra || named[strings.ToLower(s.name)])
	})
}

// ownSections returns the texts of sections of INFO as this server sees them, without asking another server.
func (c *conn) ownSections(sections []section) (texts []string) {
	status := c.server.store.Status()
	for _, section := range sections {
		texts = append(texts, section.text(c.sectionLines(section, &status)))
	}
	return texts
}

func (s section) text(lines string) string { return "# " + s.name + "\r\n" + lines }

func (c *conn) sectionLines(section section, status *Status) string {
	var b strings.Builder
	section.lines(c, status, func(name string, value any) { b.WriteString(infoLine(name, value)) })
	return b.String()
}

func infoLine(name string, value any) string {
	if on, ok := value.(bool); ok {
		value = 0
		if on {
			value = 1
		}
	}
	return fmt.Sprintf("%s:%v\r\n", name, value)
}

func infoServer(c *conn, status *Status, add adder) {
	s := c.server
	now := time.Now()
	uptime := int64(now.Sub(s.started).Seconds())
	executable, _ := os.Executable()
	add("redis_version", redisVersion)
	add("redis_git_sha1", "00000000")
	add("redis_git_dirty", 0)
	add("redis_build_id", "0000000000000000")
	add("redis_mode", c.mode())
	add("holdfast_version", s.cfg.Build)
	s.role.addServerInfo(status, add)
	add("os", runtime.GOOS+" "+runtime.GOARCH)
	add("arch_bits", strconv.IntSize)
	add("monotonic_clock", "POSIX clock_gettime")
	add("multiplexing_api", "go")
	add("go_version", runtime.Version())
	add("process_id", os.Getpid())
	add("process_supervised", "no")
	add("run_id", s.runID)
	add("tcp_port", c.tcpPort())
	add("tls_port", s.cfg.TLS.Port)
	add("http_address", s.cfg.HTTP)
	add("console_url", s.cfg.ConsoleURL)
	add("server_time_usec", now.UnixMicro())
	add("uptime_in_seconds", uptime)
	add("uptime_in_days", uptime/86400)
	add("hz", 10)
	add("configured_hz", 10)
	add("lru_clock", now.Unix()&(1<<24-1))
	add("executable", executable)
	add("config_file", "")
	add("io_threads_active", 0)
}

// tcpPort returns the port that INFO shows to the connection: the Sentinel port if it has connected there, and
// otherwise the data port.
func (c *conn) tcpPort() int {
	if local, ok := c.nc.LocalAddr().(*net.TCPAddr); ok && c.port == sentinelPort {
		return local.Port
	}
	return cmp.Or(c.server.cfg.Port, c.server.cfg.TLS.Port)
}

func infoClients(s *Server, status *Status, add adder) {
	clients := s.clients.all()
	var input, output, subscribed, watching, watched int
	for _, c := range clients {
		info := c.profile.currentInfo()
		if info.kind() == "pubsub" {
			subscribed++
		}
		if info.watched > 0 {
			watching++
			watched += info.watched
		}
		input = max(input, info.buffered+info.free)
		output = max(output, info.outCap)
	}
	add("connected_clients", len(clients))
	add("cluster_connections", 0)
	add("maxclients", s.settings.Load().maxClients)
	add("client_recent_max_input_buffer", input)
	add("client_recent_max_output_buffer", output)
	add("blocked_clients", s.waiting.Load()+s.pause.waiting.Load())
	trackers, _, _, _ := s.tracking.counts()
	add("tracking_clients", trackers)
	add("pubsub_clients", subscribed)
	add("watching_clients", watching)
	add("clients_in_timeout_table", 0)
	add("total_watched_keys", watched)
	add("pending_writes", status.PendingWrites)
}

func infoPersistence(s *Server, status *Status, add adder) {
	result := "ok"
	if status.LastSaveErr != nil {
		result = "err"
	}
	last, current := int64(-1), int64(-1)
	if status.Saves > 0 || status.LastSaveErr != nil {
		last = int64(status.SaveTook.Seconds())
	}
	if status.Saving {
		current = int64(time.Since(status.SaveBegan).Seconds())
	}
	add("loading", status.Loading)
	add("async_loading", status.Replaying && !status.Loading)
	add("rdb_changes_since_last_save", status.AppliedIndex-min(status.SnapshotIndex, status.AppliedIndex))
	add("rdb_bgsave_in_progress", status.Saving)
	add("rdb_last_save_time", s.lastSave(*status))
	add("rdb_last_bgsave_status", result)
	add("rdb_last_bgsave_time_sec", last)
	add("rdb_current_bgsave_time_sec", current)
	add("rdb_saves", status.Saves)
	add("aof_enabled", 1) // the Raft log, which is always fsynced, takes the place of Redis's AOF
	add("aof_rewrite_in_progress", 0)
	add("aof_rewrite_scheduled", 0)
	add("aof_last_rewrite_time_sec", -1)
	add("aof_current_rewrite_time_sec", -1)
	add("aof_last_bgrewrite_status", "ok")
	add("aof_rewrites", 0)
	add("aof_rewrites_consecutive_failures", 0)
	add("aof_last_write_status", "ok") // always "ok"; the field raft_disk says whether the Raft log can be written
	add("aof_last_cow_size", 0)
	add("module_fork_in_progress", 0)
	add("module_fork_last_cow_size", 0)
}

func infoStats(s *Server, status *Status, add adder) {
	rate := s.stats.rate()
	total := int64(0)
	for _, n := range s.stats.errorCounts() {
		total += n
	}
	add("total_connections_received", s.stats.connections.Load())
	add("total_commands_processed", s.stats.commands.Load())
	add("instantaneous_ops_per_sec", rate.commands)
	add("total_net_input_bytes", s.stats.input.Load())
	add("total_net_output_bytes", s.stats.output.Load())
	add("instantaneous_input_kbps", fmt.Sprintf("%.2f", float64(rate.input)/1024))
	add("instantaneous_output_kbps", fmt.Sprintf("%.2f", float64(rate.output)/1024))
	add("rejected_connections", s.stats.rejected.Load())
	add("sync_full", 0)
	add("sync_partial_ok", 0)
	add("sync_partial_err", 0)
	counts := s.stats.since(status.Counts)
	add("expired_keys", counts.Expired)
	add("expired_subkeys", counts.ExpiredFields) // Redis 7.4 has this name for expired hash fields
	add("expired_time_cap_reached_count", counts.ReapsCut)
	add("evicted_keys", s.stats.evictedSince(status.Memory))
	add("evicted_clients", 0)
	add("total_eviction_exceeded_time", 0)
	add("current_eviction_exceeded_time", 0)
	add("keyspace_hits", counts.Hits)
	add("keyspace_misses", counts.Misses)
	channels, patterns, shards := s.hub.counts()
	add("pubsub_channels", channels)
	add("pubsub_patterns", patterns)
	add("pubsubshard_channels", shards)
	add("latest_fork_usec", 0)
	add("total_forks", 0)
	for _, name := range []string{"migrate_cached_sockets", "slave_expires_tracked_keys",
		"active_defrag_hits", "active_defrag_misses", "active_defrag_key_hits", "active_defrag_key_misses",
		"total_active_defrag_time", "current_active_defrag_time",
	} {
		add(name, 0) // these INFO fields are always 0, because they describe Redis features that Holdfast lacks
	}
	_, keys, items, prefixes := s.tracking.counts()
	add("tracking_total_keys", keys)
	add("tracking_total_items", items)
	add("tracking_total_prefixes", prefixes)
	add("unexpected_error_replies", 0)
	add("total_error_replies", total)
	add("total_reads_processed", s.stats.reads.Load())
	add("total_writes_processed", s.stats.writes.Load())
	add("io_threaded_reads_processed", 0)
	add("io_threaded_writes_processed", 0)
	denied := s.accounts.aclLog.counts() // the INFO fields acl_access_denied_* are named as in Redis 7.2
	add("acl_access_denied_auth", denied["auth"])
	add("acl_access_denied_cmd", denied["command"])
	add("acl_access_denied_key", denied["key"])
	add("acl_access_denied_channel", denied["channel"])
	add("acl_access_denied_db", denied["database"])
	add("client_query_buffer_limit_disconnections", s.stats.inputLimit.Load())
	add("client_output_buffer_limit_disconnections", s.stats.outputLimit.Load())
	add("connection_panics", s.stats.panics.Load())
	add("local_touches", s.stats.localTouches.Load())
}

func infoCPU(s *Server, status *Status, add adder) {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return
	}
	seconds := func(t syscall.Timeval) string { return fmt.Sprintf("%d.%06d", t.Sec, t.Usec) }
	add("used_cpu_sys", seconds(usage.Stime))
	add("used_cpu_user", seconds(usage.Utime))
	add("used_cpu_sys_children", "0.000000")
	add("used_cpu_user_children", "0.000000")
}

// infoCommandStats shows how often each command was used, and how long it took. The commands of
// a batch count with equal shares of its time, because the time of a single one is not known.
func infoCommandStats(s *Server, status *Status, add adder) {
	s.table.all(func(r *row) {
		calls, micros := r.stats.calls.Load(), r.stats.nanos.Load()/1000
		rejected, failed := r.stats.rejected.Load(), r.stats.failed.Load()
		if calls == 0 && rejected == 0 {
			return
		}
		add("cmdstat_"+r.full, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			calls, micros, float64(micros)/float64(max(calls, 1)), rejected, failed))
	})
}

func infoErrorStats(s *Server, status *Status, add adder) {
	counts := s.stats.errorCounts()
	for _, code := range slices.Sorted(maps.Keys(counts)) {
		add("errorstat_"+code, fmt.Sprintf("count=%d", counts[code]))
	}
}

// infoLatencyStats shows percentiles of how long each command takes.
func infoLatencyStats(s *Server, status *Status, add adder) {
	set := s.settings.Load()
	if !set.latencyTracking {
		return
	}
	s.table.all(func(r *row) {
		h := r.stats.histogram.Load()
		if h == nil {
			return
		}
		var list []string
		for _, percent := range set.percentiles {
			p, _ := strconv.ParseFloat(percent, 64)
			list = append(list, fmt.Sprintf("p%s=%.3f", percent, float64(h.percentile(p))/1000))
		}
		add("latency_percentiles_usec_"+r.full, strings.Join(list, ","))
	})
}

func infoCluster(c *conn, _ *Status, add adder) { add("cluster_enabled", c.emulates()) }

func infoRaft(s *Server, status *Status, add adder) {
	add("raft_node_id", status.NodeID)
	add("raft_role", status.Role)
	add("raft_leader_id", status.LeaderID)
	for _, n := range status.Numbers() {
		add("raft_"+n.Name, int64(n.Value))
	}
	add("raft_round_trip_usec", status.RoundTrip.Microseconds())
	add("raft_overlap", status.Overlap.Mode())
	disk := "ok"
	if status.DiskErr != nil {
		disk = status.DiskErr.Error()
	}
	add("raft_disk", disk)
	state := "agreed"
	switch {
	case status.Diverged:
		state = "diverged"
	case status.Disputed:
		state = "disputed"
	case status.Agreed.IsZero():
		state = "unknown"
	}
	add("raft_digest_state", state)
	add("raft_version_held_back_by", strings.Join(status.HeldBackBy, " "))
	if !status.WindowEnd.IsZero() {
		add("raft_rollback_until", status.WindowEnd.Unix())
	}
	infoPeers(status, add)
}

// infoPeers adds to INFO how far each member's clock is from the median of the voters' clocks, and whether this node
// can reach the other nodes.
func infoPeers(status *Status, add adder) {
	peers := 0
	for _, m := range status.Members {
		skew := ""
		if m.ClockKnown {
			skew = strconv.FormatInt(m.ClockSkew.Milliseconds(), 10)
		}
		if m.Self {
			add("raft_clock_skew_ms", skew)
			continue
		}
		reachable := 0
		if m.Reachable {
			reachable = 1
		}
		add(fmt.Sprintf("raft_peer%d", peers), fmt.Sprintf("id=%s,reachable=%d,clock_skew_ms=%s", m.ID, reachable, skew))
		peers++
	}
}

func infoKeyspace(s *Server, status *Status, add adder) {
	for _, k := range status.Keys {
		if k.Keys > 0 {
			add(fmt.Sprintf("db%d", k.DB), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d,subexpiry=%d",
				k.Keys, k.Expires, k.MeanTTL.Milliseconds(), k.FieldExpires))
		}
	}
}
