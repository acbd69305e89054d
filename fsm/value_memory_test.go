package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"holdfast/fsm/internal/endings"
	"holdfast/test/kit/need"
)

// valueShape describes values of one type and encoding by the commands that grow and shrink them. In a command, K stands
// for the key, I for an element's number, N for that number plus one, and V for the element's text.
type valueShape struct {
	name         string
	elements     []int // how many elements a value has at most; each number is a test of its own
	bytes        int   // the mean length of V
	create       string
	grow, shrink string
}

var valueShapes = []valueShape{
	{"tiny keys", []int{1}, 2, "", "SET K V", "DEL K"},
	{"keys with deadlines", []int{1}, 20, "", "SET K V EX 1000N", "DEL K"},
	{"short strings", []int{1}, 120, "", "SET K VVVVV", "SET K VVV"},
	{"long strings", []int{1}, 900, "", "SET K VVVVV", "GETSET K VVV"},
	{"appended strings", []int{5, 30, 600}, 70, "", "APPEND K V", "SET K V"},
	{"ranges of strings", []int{3, 40}, 20, "", "SETRANGE K N00 V", "SETRANGE K I V"},
	{"bitmaps", []int{3, 40}, 1, "", "SETBIT K N000 1", "SETBIT K N000 0"},
	{"HyperLogLogs", []int{10, 2000}, 8, "", "PFADD K V", "PFCOUNT K"},
	{"small hashes", []int{3, 60, 500}, 30, "", "HSET K fI V", "HDEL K fI"},
	{"flat hashes", []int{1, 3, 8}, 450, "", "HSET K fI V", "HSET K fI I"},
	{"large hashes", []int{20, 3000}, 100, "", "HSET K fI V", "HDEL K fI"},
	{"large hashes of short fields", []int{3000}, 2, "", "HSET K fI V", "HDEL K fI"},
	{"short fields with deadlines", []int{1, 20, 3000}, 8, "", "HSETEX K EX 1000N FIELDS 1 fI V", "HDEL K fI"},
	{"long fields with deadlines", []int{1, 20}, 100, "", "HSETEX K EX 1000N FIELDS 1 fI V", "HPERSIST K FIELDS 1 fI"},
	{"queues", []int{1, 100, 8000}, 8, "", "RPUSH K V", "LPOP K"},
	{"queues of long elements", []int{1, 300}, 2500, "", "LPUSH K V", "RPOP K"},
	{"lists of tiny elements", []int{1500}, 1, "", "RPUSH K I", "LREM K 1 I"},
	{"overwritten lists", []int{200}, 2500, "", "RPUSH K V", "LSET K I I"},
	{"sets of integers", []int{3, 500, 3000}, 1, "", "SADD K N0000000000", "SREM K N0000000000"},
	{"sets", []int{3, 120, 3000}, 12, "", "SADD K V", "SREM K V"},
	{"sets of long members", []int{1, 60}, 90, "", "SADD K V", "SPOP K"},
	{"sorted sets", []int{3, 120, 3000}, 12, "", "ZADD K I V", "ZREM K V"},
	{"sorted sets of long members", []int{1, 60}, 90, "", "ZADD K I V", "ZPOPMIN K"},
	{"streams", []int{1, 10, 4000}, 40, "", "XADD K * f V", "XTRIM K MAXLEN I"},
	{"streams of long entries", []int{1, 3}, 3000, "", "XADD K * f V", "XTRIM K MAXLEN 1"},
	{"streams with groups", []int{1, 10, 3000}, 8, "XGROUP CREATE K g 0 MKSTREAM",
		"XADD K N-0 f V;XREADGROUP GROUP g c STREAMS K >", "XACK K g N-0;XDEL K N-0"},
	{"consumers", []int{1, 3000}, 8, "XGROUP CREATE K g 0 MKSTREAM", "XGROUP CREATECONSUMER K g V", "XGROUP DELCONSUMER K g V"},
	{"sessions", []int{1}, 8, "POLICY SET key: user @json.u", `SET K {"u":"V"} EX 1000`, "DEL K"},
	{"sessions with fences", []int{1}, 8, "POLICY SET key: user @json.u fence 1h", `SET K {"u":"V"}`, "DEL K"},
	{"anonymous sessions", []int{1}, 8, "POLICY SET key: user @json.u anonymous evict", `SET K {"x":"V"} EX 1000`, "DEL K"},
}

// heapTrial grows and shrinks values of one shape, and compares the live heap with the counted memory.
type heapTrial struct {
	*testing.T
	valueShape
	m        *versioned
	dice     *rand.Rand
	present  [][]bool // by key and element
	baseline int64    // the live heap without any key
}

func (h *heapTrial) send(commands string, key, element int) {
	length := h.bytes/2 + rand.New(rand.NewPCG(uint64(key), uint64(element))).IntN(h.bytes+1)
	text := fmt.Sprintf("%x.%x", key, element)
	text += strings.Repeat("v", max(0, length-len(text)))
	placeholders := map[rune]string{'K': "key:" + strconv.Itoa(key), 'I': strconv.Itoa(element), 'N': strconv.Itoa(element + 1), 'V': text}
	for command := range strings.SplitSeq(commands, ";") {
		var args [][]byte
		for word := range strings.FieldsSeq(command) {
			args = append(args, expandWord(word, placeholders))
		}
		index := h.m.Index() + 1
		reply := h.m.Apply(index, entryOf(h.m.v, h.m.now, index, Request{Calls: []Call{{Args: args}}}))[0].Reply
		if reply.IsError() && !strings.Contains(string(reply), "ID specified") {
			h.Fatalf("%.100q: %s", args, reply)
		}
	}
}

// expandWord replaces the placeholders in a word, unless it has another capital letter, as commands and options do.
func expandWord(word string, placeholders map[rune]string) (expanded []byte) {
	for _, c := range word {
		text, isPlaceholder := placeholders[c]
		switch {
		case isPlaceholder:
			expanded = append(expanded, text...)
		case 'A' <= c && c <= 'Z':
			return []byte(word)
		default:
			expanded = append(expanded, byte(c))
		}
	}
	return expanded
}

// change adds or removes the elements that chosen accepts, and then checks the heap.
func (h *heapTrial) change(what string, adds bool, chosen func(element int) bool) {
	commands := h.shrink
	if adds {
		commands = h.grow
	}
	for key, present := range h.present {
		for element := range present {
			if present[element] != adds && chosen(element) {
				h.send(commands, key, element)
				present[element] = adds
			}
		}
	}
	h.m.now += endings.Window // the deletions that wait for their cause enter the history
	h.send("SET other 1", 0, 0)
	h.check(what)
}

func (h *heapTrial) check(what string) {
	const noise = 24 << 10 // reused buffers, and what the runtime allocates meanwhile
	counted := h.m.Memory().Used
	live := int64(heapBytes()) - h.baseline - h.uncounted()
	h.Logf("%s: %d bytes are live, %.2f times the counted memory", what, live, float64(live)/float64(counted))
	if live > counted*4/3+noise {
		h.Errorf("%s: %d bytes are live, but only %d are counted", what, live, counted)
	}
	runtime.KeepAlive(h.m)
}

// uncounted returns the memory that has limits of its own: the history of ended sessions, and the script cache.
func (h *heapTrial) uncounted() int64 { return int64(h.m.sessions.endings.Bytes() + h.m.scripts.bytes) }

func (h *heapTrial) run(rounds int) {
	for key := range h.present {
		if h.create != "" && (key == 0 || strings.Contains(h.create, " K ")) {
			h.send(h.create, key, 0)
		}
	}
	share := func(p float64) func(int) bool { return func(int) bool { return h.dice.Float64() < p } }
	h.change("filled", true, share(1))
	for range rounds {
		h.change("thinned", false, share(0.3+0.4*h.dice.Float64()))
		h.change("grown", true, share(h.dice.Float64()))
		if h.dice.IntN(2) == 0 {
			h.m.Snapshot().Release() // the next changes copy what they touch
		}
		step := 4 + h.dice.IntN(120)
		h.change("nearly emptied", false, func(element int) bool { return element%step != 1 && h.dice.IntN(30) > 0 })
	}
	h.m.Machine = restoredFrom(h.T, h.m.Machine)
	h.check("restored")
}

// Scripts and libraries take no more than is counted for them, apart from the caches of compiled code.
func TestLiveHeapFollowsScripts(t *testing.T) {
	const count = 400
	h := &heapTrial{T: t, m: newVersioned(LatestVersion)}
	h.m.do("EVAL|return 1|0;FUNCTION|LOAD|#!lua name=first\nredis.register_function('first', function() end)")
	h.baseline = int64(heapBytes())
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	check := func(what string) {
		h.m.programs.Forget()
		h.m.libraries.Forget()
		h.check(what)
	}
	for _, longest := range []int{4000, 10} {
		for i := range count {
			text := fmt.Sprintf("return '%d%s'", i, strings.Repeat("x", dice.IntN(longest)))
			library := fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%[1]d', function() %s end)", i, text)
			if reply := h.m.do(fmt.Sprintf("EVAL|%s|0;SCRIPT|LOAD|%[1]s --;FUNCTION|LOAD|REPLACE|%s", text, library)); reply[0] == '-' {
				t.Fatal(reply)
			}
		}
		check("loaded")
	}
	h.m.do("SCRIPT|FLUSH")
	for _, i := range dice.Perm(count)[count/20:] {
		h.m.do(fmt.Sprint("FUNCTION|DELETE|l", i))
	}
	check("deleted")
}

// After any history, the keys take at most a third more memory than is counted against maxmemory.
func TestLiveHeapFollowsCountedMemory(t *testing.T) {
	total := need.Count(5000, 15_000) // elements of all values together
	for _, shape := range valueShapes {
		for _, elements := range shape.elements {
			t.Run(fmt.Sprint(shape.name, "/", elements), func(t *testing.T) {
				h := &heapTrial{T: t, valueShape: shape, m: newVersioned(LatestVersion), dice: rand.New(rand.NewPCG(need.Seed(t), uint64(elements)))}
				for range max(1, total/(elements+2)/(1+shape.bytes/500)) {
					h.present = append(h.present, make([]bool, elements))
				}
				h.baseline = int64(heapBytes())
				h.run(need.Count(1, 2))
			})
		}
	}
}
