package resp

import (
	"cmp"
	"fmt"
	"runtime/metrics"
)

// memoryUse is the memory of this process in bytes. Unlike Redis's used_memory, memoryUse.used includes garbage that
// the collector has not found yet.
type memoryUse struct {
	used      uint64 // bytes of the objects on the heap
	active    uint64 // bytes of the objects on the heap, plus the free space between them
	resident  uint64 // memory that the Go runtime has obtained from the system and not returned
	rss       uint64 // resident set size, as the system reports it
	peak      uint64 // highest value of memoryUse.used
	startup   uint64 // memoryUse.used before there were keys and clients, capped at its current value
	dataset   uint64 // size of the keys and their values: see fsm.Memory
	clients   uint64 // memory of the connections' buffers and backlogs
	scripts   uint64 // size of the cached scripts' source code
	functions uint64 // size of the function libraries
	keys      int
}

func (m *memoryUse) overhead() uint64 { return m.startup + m.clients + m.scripts + m.functions }

func (m *memoryUse) datasetPercent() float64 {
	return percent(m.dataset, max(m.dataset, m.used-m.startup))
}

func percent(part, whole uint64) float64 { return 100 * ratio(part, whole) }

func ratio(a, b uint64) float64 { return float64(a) / float64(max(b, 1)) }

func (s *Server) memory(status *Status) *memoryUse {
	used, active, resident := heap()
	m := &memoryUse{
		used:      used,
		active:    active,
		resident:  resident,
		rss:       cmp.Or(residentBytes(), resident),
		peak:      s.stats.peak(used),
		startup:   min(s.startupHeap, used),
		dataset:   uint64(status.Memory.Used - int64(status.Counts.FunctionBytes)),
		scripts:   uint64(status.Counts.ScriptBytes),
		functions: uint64(status.Counts.FunctionBytes),
	}
	m.clients = uint64(s.backlogs.Used())
	for _, c := range s.clients.all() {
		info := c.profile.currentInfo()
		m.clients += uint64(info.buffered + info.free + info.outCap)
	}
	for _, k := range status.Keys {
		m.keys += k.Keys
	}
	return m
}

// heap returns three numbers of the Go runtime in bytes: the objects on the heap, the spans
// that hold them, and all memory that it has not given back to the system.
func heap() (used, active, resident uint64) {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return value(0), value(0) + value(1), value(2) - value(3)
}

// humanBytes formats a size as Redis does: 918.92K.
func humanBytes(n uint64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	size, unit := float64(n)/1024, 0
	for size >= 1024 && unit < len("KMGTP")-1 {
		size, unit = size/1024, unit+1
	}
	return fmt.Sprintf("%.2f%c", size, "KMGTP"[unit])
}

// infoMemory adds the section Memory of INFO.
func infoMemory(s *Server, status *Status, add adder) {
	m := s.memory(status)
	size := func(name string, n uint64) {
		add(name, n)
		add(name+"_human", humanBytes(n))
	}
	size("used_memory", m.used)
	size("used_memory_rss", m.rss)
	size("used_memory_peak", m.peak)
	add("used_memory_peak_perc", fmt.Sprintf("%.2f%%", percent(m.used, m.peak)))
	add("used_memory_overhead", m.overhead())
	add("used_memory_startup", m.startup)
	add("used_memory_dataset", m.dataset)
	add("used_memory_dataset_perc", fmt.Sprintf("%.2f%%", m.datasetPercent()))
	add("allocator_allocated", m.used)
	add("allocator_active", m.active)
	add("allocator_resident", m.resident)
	size("total_system_memory", TotalMemory())
	add("used_memory_scripts_eval", m.scripts)
	add("number_of_cached_scripts", status.Counts.Scripts)
	add("number_of_functions", status.Counts.Functions)
	add("number_of_libraries", status.Counts.Libraries)
	add("used_memory_functions", m.functions)
	size("used_memory_scripts", m.scripts+m.functions)
	size("maxmemory", uint64(status.Memory.Limit))
	add("maxmemory_policy", status.Memory.Policy)
	pair := func(name, of string, a, b uint64) {
		add(name+"_ratio", fmt.Sprintf("%.2f", ratio(a, b)))
		add(of+"_bytes", int64(a)-int64(b))
	}
	pair("allocator_frag", "allocator_frag", m.active, m.used)
	pair("allocator_rss", "allocator_rss", m.resident, m.active)
	pair("rss_overhead", "rss_overhead", m.rss, m.resident)
	pair("mem_fragmentation", "mem_fragmentation", m.rss, m.used)
	add("mem_not_counted_for_evict", 0)
	add("mem_replication_backlog", 0)
	add("mem_total_replication_buffers", 0)
	add("mem_clients_slaves", 0)
	add("mem_clients_normal", m.clients)
	add("mem_aof_buffer", 0) // nothing is buffered, because writes are acknowledged only when they are on disk
	add("mem_allocator", "go")
	add("active_defrag_running", 0)
	add("lazyfree_pending_objects", 0) // always 0, because the garbage collector frees deleted objects
	add("lazyfreed_objects", 0)
}
