package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// A pipeline has the replies that its commands have one by one, also where there are so many keys that their
// memory is fetched ahead.
func TestPipelineOfManyKeys(t *testing.T) {
	m := conversation.NewMachine()
	fill := [][]string{{"SET", "", "v"}, {"SET", "", ""}, {"HSET", "", "f", "v"}, {"SADD", "", "1"}, {"SADD", "", "m"}, {"ZADD", "", "1", "m"}, {"RPUSH", "", "e"}}
	const keys = 20_000
	key := func(i int) string { return fmt.Sprint("key:", i) }
	m.Run(0, []string{"SET", "", "the empty key"})
	for i := range keys {
		command := append([]string(nil), fill[i%len(fill)]...)
		command[1] = key(i)
		m.Run(0, command)
	}
	calls := []fsm.Call{{Args: [][]byte{[]byte("GET"), {}}}, {Args: [][]byte{[]byte("DBSIZE")}}, {DB: 1, Args: [][]byte{[]byte("GET"), []byte("k")}}}
	for i := range 1000 {
		calls = append(calls, fsm.Call{Args: [][]byte{[]byte([]string{"DUMP", "TYPE", "GET"}[i%3]), []byte(key(i * 21))}}) // some do not exist
	}
	var want []fsm.Reply
	for _, call := range calls {
		replies, _ := m.Read(1, 1, []fsm.Call{call})
		want = append(want, replies...)
	}
	if got, _ := m.Read(1, 1, calls); !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The same for writes to lists and sets that grow and shrink, whose elements are fetched ahead.
func TestEntriesOfManyCollections(t *testing.T) {
	together, alone := conversation.NewMachine(), conversation.NewMachine()
	const incarnation = 1000
	together.Apply(incarnation, fsm.AppendRegistration(nil, together.Clock, "other", 1, 0))
	for i := range 5000 {
		together.Run(0, []string{"SET", fmt.Sprint(i), "v"})
	}
	dice := rand.New(rand.NewPCG(1, 2))
	seq := uint64(0)
	for entry := range 600 {
		names := []string{"SADD", "SADD", "SADD", "SREM", "LPUSH", "RPUSH", "rpop"}
		if entry >= 300 {
			names = []string{"SREM", "SREM", "SREM", "SREM", "LPOP", "RPOP", "lpush"}
		}
		var requests []byte
		var want []fsm.Reply
		for range 100 {
			name, key := names[dice.IntN(len(names))], dice.IntN(4)
			line := []string{name, fmt.Sprint("list", key), fmt.Sprint(dice.IntN(3))}
			if name[0] == 'S' { // set0 has few long members or the empty one, and set3 has a tree of three levels
				members := []int{3, 150, 1000, 100_000}[key]
				line = []string{name, fmt.Sprint("set", key)}
				for range 1 + key {
					line = append(line, strings.Repeat(fmt.Sprint("m", dice.IntN(members)), []int{40 * dice.IntN(2), 1, 1, 1}[key]))
				}
			}
			want = append(want, alone.Run(0, line))
			var call fsm.Call
			for _, word := range line {
				call.Args = append(call.Args, []byte(word))
			}
			seq++
			requests = fsm.AppendRequest(requests, seq, fsm.Request{Calls: []fsm.Call{call}})
		}
		section := fsm.Section{Incarnation: incarnation, LowWater: seq - 100, Count: 100, Requests: requests}
		for i, got := range together.Apply(together.Index()+1, fsm.Stamp(fsm.AppendEntry(nil, together.Clock, 1, []fsm.Section{section}), fsm.LatestVersion)) {
			if string(got.Reply) != string(want[i]) {
				t.Fatalf("entry %d, request %d: got %q, want %q", entry, i, got.Reply, want[i])
			}
		}
	}
}
