package detection

import (
	"encoding/gob"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// object is a decoded JSON object. Generated values are written as JSON and then translated. The encoders are limited to what
// the generator needs: up to 15 entries, strings of up to 122 bytes, and integers of 24 bits.
type object = map[string]any

// classKey is the entry that makes an object an instance of a class in PHP and Java.
const classKey = "@"

// A format encodes an object, given as JSON without the outer braces.
type format func(entries string) string

func asJSON(entries string) string    { return "{" + entries + "}" }
func asPHP(entries string) string     { return serialize(decode(entries)) }
func asLaravel(entries string) string { return serialize(asPHP(entries)) }
func asMsgpack(entries string) string { return msgpack(decode(entries)) }
func asPickle(entries string) string  { return "\x80\x04" + pickle(decode(entries)) + "." }
func asMarshal(entries string) string { return "\x04\x08" + marshal(decode(entries)) }
func asJava(entries string) string    { return javaHeader + java(decode(entries)) }
func asSymfony(entries string) string {
	return asPHPSession(`"_sf2_attributes":{` + entries + `},"_sf2_meta":{"u":1,"c":1,"l":0}`)
}

// asHono wraps each entry, and adds the session's own id.
func asHono(entries string) string {
	data := object{}
	for name, v := range decode(entries) {
		data[name] = object{"value": v, "flash": false}
	}
	return jsonOf(object{"_data": data, "_delete": false, "_id": "$session"})
}

func asTower(entries string) string {
	return msgpack([]any{nil, decode(entries), []any{2027, 1, 2, 3}})
}

// asActix encodes each entry as JSON in a string.
func asActix(entries string) string {
	state := object{}
	for name, v := range decode(entries) {
		state[name] = jsonOf(v)
	}
	return jsonOf(state)
}

func jsonOf(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func asPHPSession(entries string) string {
	return eachEntry(decode(entries), func(name string, v any) string { return name + "|" + serialize(v) })
}

func asGob(entries string) string {
	values := map[any]any{}
	for name, v := range decode(entries) {
		values[name] = v
	}
	return gobOf(values)
}

func asSCS(entries string) string {
	return gobOf(struct {
		Deadline time.Time
		Values   object
	}{time.Unix(4e9, 0).UTC(), decode(entries)})
}

func decode(entries string) (o object) {
	if err := json.Unmarshal([]byte(asJSON(entries)), &o); err != nil {
		panic(fmt.Sprintf("%s: %v", entries, err))
	}
	return withIntegers(o).(object)
}

func withIntegers(v any) any {
	switch v := v.(type) {
	case float64:
		return int(v)
	case []any:
		for i := range v {
			v[i] = withIntegers(v[i])
		}
	case object:
		for name := range v {
			v[name] = withIntegers(v[name])
		}
	}
	return v
}

func eachEntry(o object, encode func(name string, v any) string) string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(o)), func(name string) bool { return name == classKey })
	return each(names, func(name string) string { return encode(name, o[name]) })
}

func each[T any](list []T, encode func(T) string) string {
	var b strings.Builder
	for _, v := range list {
		b.WriteString(encode(v))
	}
	return b.String()
}

// octets returns the lowest byte of each number.
func octets(numbers ...int) string {
	return each(numbers, func(n int) string { return string([]byte{byte(n)}) })
}

func serialize(v any) string {
	switch v := v.(type) {
	case int:
		return fmt.Sprintf("i:%d;", v)
	case string:
		return fmt.Sprintf(`s:%d:"%s";`, len(v), v)
	case []any:
		indexed := object{}
		for i, element := range v {
			indexed[strconv.Itoa(i)] = element
		}
		return serialize(indexed)
	case object:
		if class, ok := v[classKey].(string); ok {
			return fmt.Sprintf(`O:%d:"%s":%d:{%s}`, len(class), class, len(v)-1, eachEntry(v, serializeEntry))
		}
		return fmt.Sprintf("a:%d:{%s}", len(v), eachEntry(v, serializeEntry))
	}
	return map[any]string{nil: "N;", false: "b:0;", true: "b:1;"}[v]
}

func serializeEntry(name string, v any) string {
	if index, err := strconv.Atoi(name); err == nil {
		return serialize(index) + serialize(v)
	}
	if strings.HasPrefix(name, "_security_") { // Symfony stores a token as a serialized string
		v = serialize(v)
	}
	return serialize(name) + serialize(v)
}

func msgpack(v any) string {
	switch v := v.(type) {
	case int:
		return octets(0xd2, v>>24, v>>16, v>>8, v)
	case string:
		if len(v) < 32 {
			return octets(0xa0|len(v)) + v
		}
		return octets(0xd9, len(v)) + v
	case []any:
		return octets(0x90|len(v)) + each(v, msgpack)
	case object:
		return octets(0x80|len(v)) + eachEntry(v, func(name string, v any) string { return msgpack(name) + msgpack(v) })
	}
	return map[any]string{nil: "\xc0", false: "\xc2", true: "\xc3"}[v]
}

func pickle(v any) string {
	switch v := v.(type) {
	case int:
		return octets('J', v, v>>8, v>>16, v>>24)
	case string:
		return octets(0x8c, len(v)) + v
	case []any:
		return "](" + each(v, pickle) + "e"
	case object:
		return "}(" + eachEntry(v, func(name string, v any) string { return pickle(name) + pickle(v) }) + "u"
	}
	return map[any]string{nil: "N", false: "\x89", true: "\x88"}[v]
}

func marshal(v any) string {
	switch v := v.(type) {
	case int:
		if v < 0 {
			return octets('i', -3, v, v>>8, v>>16)
		}
		return octets('i', 3, v, v>>8, v>>16)
	case string:
		return octets('"', len(v)+5) + v
	case []any:
		return octets('[', len(v)+5) + each(v, marshal)
	case object:
		return octets('{', len(v)+5) + eachEntry(v, func(name string, v any) string { return marshal(name) + marshal(v) })
	}
	return map[any]string{nil: "0", false: "F", true: "T"}[v]
}

const javaHeader = "\xac\xed\x00\x05"

func java(v any) string {
	utf := func(text string) string { return octets(0, len(text)) + text }
	instance := func(class string, fields int) string { return "sr" + utf(class) + "serialID" + octets(2, 0, fields) }
	switch v := v.(type) {
	case int:
		return instance("java.lang.Integer", 1) + "I" + utf("value") + "xp" + octets(v>>24, v>>16, v>>8, v)
	case string:
		return "t" + utf(v)
	case object:
		fields := eachEntry(v, func(name string, _ any) string { return "L" + utf(name) + java("Ljava/lang/Object;") })
		return instance(v[classKey].(string), len(v)-1) + fields + "xp" + eachEntry(v, func(_ string, v any) string { return java(v) })
	}
	return "p"
}

func gobOf(v any) string {
	gob.Register(object{})
	gob.Register([]any{})
	var b strings.Builder
	if err := gob.NewEncoder(&b).Encode(v); err != nil {
		panic(err)
	}
	return b.String()
}
