package consistency

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// waiting has clients that wait for elements: of a list, of a sorted set and of a stream with a consumer group. Nobody gets
// an element that another client has got, none is lost, and nobody waits in vain while there are elements.
//
// Half of the clients wait at a key where nobody else does. So an element that they should have got stays there.
type waiting struct {
	mu       sync.Mutex
	elements map[string]*element
	alone    []source // where a client waits alone at present
	inVain   []span   // waits that ended without an element
	open     int      // waits whose outcome is unknown: each may have taken an element
	last     int64
}

// source is where elements come from: a key, and its type.
type source struct{ kind, key string }

var sources = []source{{"list", "waiting:list"}, {"zset", "waiting:zset"}, {"stream", "waiting:stream"}}

type element struct {
	source
	addedEnd   int64 // 0: nobody knows whether it is there
	takenBegin int64
	taken      bool
}

// span is a time in which a client was waiting, in microseconds since the start.
type span struct {
	source
	begin, end int64
}

func (w *waiting) step(c *Client) {
	w.mu.Lock()
	w.last++
	number, s := w.last, sources[c.dice.IntN(len(sources))]
	adds := c.dice.IntN(3) == 0
	if adds && len(w.alone) > 0 && c.dice.IntN(2) == 0 {
		s = w.alone[c.dice.IntN(len(w.alone))]
	}
	w.mu.Unlock()
	if adds {
		w.add(c, s, fmt.Sprint("element", number))
		return
	}
	alone := c.dice.IntN(2) == 0
	if alone {
		s.key += fmt.Sprint(":", number)
	}
	if s.kind == "stream" {
		if _, out := c.Do("EVAL", createGroup, "1", s.key); out != Done {
			return
		}
	}
	if alone {
		w.mu.Lock()
		w.alone = append(w.alone, s)
		w.mu.Unlock()
		defer func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.alone = slices.DeleteFunc(w.alone, func(other source) bool { return other == s })
		}()
	}
	w.take(c, s)
}

func (w *waiting) add(c *Client, s source, name string) {
	e := &element{source: s}
	w.mu.Lock()
	w.elements[name] = e
	w.mu.Unlock()
	_, out := c.Do(map[string][]string{"list": {"RPUSH", s.key, name}, "zset": {"ZADD", s.key, "1", name}, "stream": {"XADD", s.key, "*", "name", name}}[s.kind]...)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch out {
	case Done:
		e.addedEnd = c.End
	case Refused:
		delete(w.elements, name)
	}
}

func (w *waiting) take(c *Client, s source) {
	wait := time.Duration(1+c.dice.IntN(3000)) * time.Millisecond
	seconds, millis := fmt.Sprint(wait.Seconds()), fmt.Sprint(wait.Milliseconds())
	reply, out := c.Do(map[string][]string{"list": {"BLPOP", s.key, seconds}, "zset": {"BZPOPMIN", s.key, seconds},
		"stream": {"XREADGROUP", "GROUP", "g", c.Name, "COUNT", "1", "BLOCK", millis, "STREAMS", s.key, ">"}}[s.kind]...)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case out == Unknown:
		w.open++
	case out == Done && reply == nil: // there was nothing when the time was over, by the clock of some leader
		w.inVain = append(w.inVain, span{s, c.Call + (wait - c.Skew - 100*time.Millisecond).Microseconds(), c.End})
	case out == Done:
		w.got(c, s, reply)
	}
}

// got notes which element a client has got. The elements are the only texts that begin with "element".
func (w *waiting) got(c *Client, s source, reply any) {
	name := elementIn(reply)
	switch e := w.elements[name]; {
	case e == nil || e.source != s:
		c.Find("%s returns %v, which nobody has added", s.key, reply)
	case e.taken:
		c.Find("%s returns %s, which a client has got before", s.key, name)
	default:
		e.taken, e.takenBegin = true, c.Call
	}
}

func elementIn(reply any) string {
	if text, _ := reply.(string); strings.HasPrefix(text, "element") {
		return text
	}
	items, _ := reply.([]any)
	for _, item := range items {
		if name := elementIn(item); name != "" {
			return name
		}
	}
	return ""
}

func (w *waiting) evaluate(c *Client) error {
	left := map[source]bool{}
	for _, e := range w.elements {
		if !e.taken {
			left[e.source] = true
		}
	}
	for s := range left {
		if s.kind == "stream" { // in a short run, no consumer may have got to create the group
			if _, err := c.Must("EVAL", createGroup, "1", s.key); err != nil {
				return err
			}
		}
		for {
			reply, err := c.Must(map[string][]string{"list": {"LPOP", s.key}, "zset": {"ZPOPMIN", s.key},
				"stream": {"XREADGROUP", "GROUP", "g", "judge", "COUNT", "1", "STREAMS", s.key, ">"}}[s.kind]...)
			if err != nil {
				return err
			}
			if elementIn(reply) == "" {
				break
			}
			w.got(c, s, reply)
		}
	}
	var lost []string
	for name, e := range w.elements {
		if e.addedEnd == 0 {
			continue
		}
		if !e.taken {
			lost = append(lost, name)
			continue
		}
		for _, wait := range w.inVain {
			if wait.source == e.source && e.addedEnd < wait.begin && wait.end < e.takenBegin {
				c.Find("a client waited at %s in vain until %d us, but %s was there from %d to %d us", e.key, wait.end, name, e.addedEnd, e.takenBegin)
			}
		}
	}
	if len(lost) > w.open {
		c.Find("%v are lost, but only %d clients do not know what they have got", lost, w.open)
	}
	return nil
}

// createGroup is a script, so that an existing group is no error.
const createGroup = "redis.pcall('XGROUP', 'CREATE', KEYS[1], 'g', '0', 'MKSTREAM')"
