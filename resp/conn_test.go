package resp

import (
	"reflect"
	"strings"
	"testing"

	"holdfast/fsm"
)

func TestPartsHoldNeitherConnNorServer(t *testing.T) {
	whole, server := reflect.TypeFor[conn](), reflect.TypeFor[Server]()
	seen := map[reflect.Type]bool{}
	var visit func(path string, part reflect.Type)
	visit = func(path string, part reflect.Type) {
		if part.Kind() == reflect.Pointer {
			part = part.Elem()
		}
		switch {
		case part == whole || part == server:
			t.Errorf("%s is a %v: give the part only what it needs", path, part)
		case part.Kind() == reflect.Struct && !seen[part]:
			seen[part] = true
			for field := range part.Fields() {
				visit(path+"."+field.Name, field.Type)
			}
		}
	}
	for field := range whole.Fields() {
		if field.Name != "server" {
			visit(field.Name, field.Type)
		}
	}
}

// A long reply is written by itself, and the connection must not end between it and those before it.
func TestLongLastReplyArrives(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	long := strings.Repeat("a", 2*outputChunk)
	c.want("+OK\r\n", "MULTI")
	c.want("+QUEUED\r\n", "ECHO", long)
	c.want("+QUEUED\r\n", "CLIENT", "KILL", "SKIPME", "no")
	c.want("*2\r\n"+string(fsm.BulkString(long))+":1\r\n", "EXEC")
}
