package console

import (
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gomodule/redigo/redis"
)

// Limits on how much of a key's value the console shows.
const (
	maxTextBytes = 64 << 10
	maxHexBytes  = 4 << 10
	maxElements  = 100
	maxDepth     = 32 // nesting limit for JSON; a deeper value is shown as text

	maxValueBytes   = 256 << 10 // limit on the bytes shown of all elements of a hash, list, set, sorted set or stream together
	minElementBytes = 64        // bytes that are still shown of each element once maxValueBytes is used up
)

// tree is a key's value, or a part of it, decoded for display: either a leaf with a Text, or a container with Children.
type tree struct {
	Name     string `json:"name"`
	Kind     string `json:"kind"` // text, binary, string, literal, object, array, or a Redis type such as hash
	Text     string `json:"text,omitempty"`
	Children []tree `json:"children,omitempty"`
}

// readValue reads and decodes the beginning of the named key's value, given the key's Redis type. partial reports
// whether the rest of the value was left out.
func (r *request) readValue(name, kind string) (value tree, partial bool, err error) {
	var reply any
	switch kind {
	case "string":
		text, err := redis.String(r.do("GETRANGE", name, 0, maxTextBytes))
		return decode("", text, maxTextBytes), len(text) > maxTextBytes, err
	case "hash", "set":
		var page []any
		page, err = redis.Values(r.do(kind[:1]+"scan", name, 0, "COUNT", maxElements))
		if err == nil {
			partial = asString(page[0]) != "0"
			reply = page[1]
		}
	case "list":
		reply, err = r.do("LRANGE", name, 0, maxElements)
	case "zset":
		reply, err = r.do("ZRANGE", name, 0, maxElements, "WITHSCORES")
	case "stream":
		reply, err = r.do("XRANGE", name, "-", "+", "COUNT", maxElements+1)
	default:
		err = errKeyIsGone
	}
	all := elements(kind, reply, new(maxValueBytes))
	return tree{Kind: kind, Children: all[:min(len(all), maxElements)]}, partial || len(all) > maxElements, err
}

// elements decodes the reply that lists the elements of a container of the Redis type kind. It deducts the bytes that
// it shows from the budget *left.
func elements(kind string, reply any, left *int) (all []tree) {
	add := func(name, text string) {
		most := min(max(*left, minElementBytes), maxTextBytes)
		all = append(all, decode(name, text, most))
		*left -= min(len(text), most)
	}
	items, _ := reply.([]any)
	width := 1
	if kind == "hash" || kind == "zset" {
		width = 2
	}
	for item := range slices.Chunk(items[:min(len(items), width*(maxElements+1))], width) {
		switch kind {
		case "hash":
			add(asString(item[0]), asString(item[1]))
		case "zset":
			add(asString(item[1]), asString(item[0]))
		case "stream":
			entry := item[0].([]any)
			all = append(all, tree{Name: asString(entry[0]), Kind: "object", Children: elements("hash", entry[1], left)})
		default:
			add(strconv.Itoa(len(all)), asString(item[0]))
		}
	}
	return all
}

// decode renders a string value as a JSON tree, as text or as a hex dump. The last parameter limits how many bytes of
// the value are shown.
func decode(name, text string, most int) tree {
	name = printable(clip(name, 1024))
	if start := strings.TrimSpace(text); len(text) <= most && strings.IndexAny(start, "{[") == 0 && json.Valid([]byte(text)) {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber() // keep numbers as text, so that long ids lose no digits
		if value, ok := decodeJSON(d, name, 0); ok && utf8.ValidString(text) {
			return value
		}
	}
	if start := clip(text, most); isText(start) {
		return tree{Name: name, Kind: "text", Text: start}
	}
	most = min(most, maxHexBytes)
	dump := hex.Dump([]byte(text[:min(len(text), most)]))
	if len(text) > most {
		dump += "…"
	}
	return tree{Name: name, Kind: "binary", Text: dump}
}

// decodeJSON reads one value from valid JSON, keeping the order and any duplicates of object members. ok is false if
// the value nests deeper than maxDepth.
func decodeJSON(d *json.Decoder, name string, depth int) (t tree, ok bool) {
	t = tree{Name: name, Kind: "literal", Text: "null"}
	token, err := d.Token()
	switch token := token.(type) {
	case string:
		t.Kind, t.Text = "string", strconv.QuoteToGraphic(token)
	case json.Number:
		t.Text = token.String()
	case bool:
		t.Text = strconv.FormatBool(token)
	case json.Delim:
		t.Kind, t.Text = "array", ""
		if token == '{' {
			t.Kind = "object"
		}
		for d.More() {
			name := strconv.Itoa(len(t.Children))
			if token == '{' {
				member, _ := d.Token()
				name, _ = member.(string)
			}
			if depth == maxDepth {
				return t, false
			}
			child, ok := decodeJSON(d, printable(name), depth+1)
			if !ok {
				return t, false
			}
			t.Children = append(t.Children, child)
		}
		_, err = d.Token()
	}
	return t, err == nil
}

func isText(s string) bool {
	isInvisible := func(r rune) bool { return !unicode.IsGraphic(r) && !strings.ContainsRune("\n\r\t", r) }
	return utf8.ValidString(s) && !strings.ContainsFunc(s, isInvisible)
}

// clip truncates s at a character boundary, and appends an ellipsis if it has cut anything. most is the maximum number
// of bytes to keep.
func clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	for range utf8.UTFMax - 1 {
		if !utf8.RuneStart(s[most]) {
			most--
		}
	}
	return s[:most] + "…"
}
