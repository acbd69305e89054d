package resp

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The slow log has the newest commands, and nothing of the entries whose memory they reuse.
func TestSlowLogAgainstModel(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	var log slowLog
	var want []string
	most := 3
	for id := range 2000 {
		if dice.IntN(20) == 0 {
			most = dice.IntN(6)
		}
		var args [][]byte
		var shown []string
		for range 1 + dice.IntN(slowLogArguments+3) {
			arg := strings.Repeat(fmt.Sprint(id%10), dice.IntN(slowLogBytes+20))
			args = append(args, []byte(arg))
			if len(arg) > slowLogBytes {
				arg = fmt.Sprintf("%s... (%d more bytes)", arg[:slowLogBytes], len(arg)-slowLogBytes)
			}
			shown = append(shown, arg)
		}
		if extra := len(shown) - slowLogArguments; extra > 0 {
			shown = append(shown[:slowLogArguments-1], fmt.Sprintf("... (%d more arguments)", extra+1))
		}
		log.add(caller{}, args, 0, int64(most))
		want = slices.Insert(want, 0, fmt.Sprintf("%d %q", id, shown))
		want = want[:min(len(want), most)]

		var got []string
		for element := log.entries.Front(); element != nil; element = element.Next() {
			e := element.Value.(*slowEntry)
			got = append(got, fmt.Sprintf("%d %q", e.id, e.args))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("after entry %d: %v, want %v", id, got, want)
		}
	}
}
