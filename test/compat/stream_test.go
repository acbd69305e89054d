//go:build long

package compat

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// Streams have the same bytes as in Redis: the same entries are in the same blocks, so XTRIM with "~" leaves the same
// ones. DUMP shows this if Redis does not compress.
func TestStreamDumps(t *testing.T) {
	t.Parallel()
	redis := dialServers(t, 2, suite.StartRedis(t, "--rdbcompression", "no").Addr)
	seed := need.Seed(t)
	t.Logf("seed %d", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	ours := conversation.NewMachine()
	both := func(commands ...[]string) {
		t.Helper()
		got, err := ours.Pipeline(commands)
		if err != nil {
			t.Fatal(err)
		}
		want, err := redis.Pipeline(commands)
		if err != nil {
			t.Fatal(err)
		}
		for i, command := range commands {
			if got[i].Kind != want[i].Kind || got[i].Text != want[i].Text {
				t.Fatalf("%.200q: got %.500v, want %.500v", command, got[i], want[i])
			}
		}
	}
	last := 0
	for range 400 {
		var commands [][]string
		for range 1 + dice.IntN(60) {
			commands = append(commands, streamCommand(dice, &last))
		}
		both(append(commands, []string{"DUMP", "s"})...)
		if dice.IntN(100) == 0 {
			both([]string{"DEL", "s"})
		}
	}
}

// streamCommand mostly adds an entry. last is the time of the last id.
func streamCommand(dice *rand.Rand, last *int) []string {
	id := func(time int) string { return strconv.Itoa(time) }
	options := [][]string{{"MAXLEN", "=", id(dice.IntN(1000))}, {"MAXLEN", "~", id(dice.IntN(800))}, {"MINID", "=", id(*last - dice.IntN(2000))},
		{"MINID", "~", id(*last - dice.IntN(1000))}, {"MAXLEN", "~", id(dice.IntN(500)), "LIMIT", id(dice.IntN(300))}}[dice.IntN(5)]
	switch dice.IntN(60) {
	case 0:
		return append([]string{"XTRIM", "s"}, options...)
	case 1, 2, 3, 4, 5:
		return []string{"XDEL", "s", id(*last - dice.IntN(2000)), id(*last - dice.IntN(20))}
	}
	add := []string{"XADD", "s"}
	if dice.IntN(60) == 0 {
		add = append(add, options...)
	}
	*last += 1 + dice.IntN(3)*dice.IntN(100)
	if dice.IntN(200) == 0 {
		*last += dice.IntN(1 << 40)
	}
	seq := "0" // which XDEL finds
	if dice.IntN(10) == 0 {
		seq = strconv.FormatUint(dice.Uint64()>>dice.IntN(64), 10)
	}
	add = append(add, id(*last)+"-"+seq)
	for i := range 1 + dice.IntN(10)/8 {
		add = append(add, [...]string{"name", "12", "field"}[min(2, i+dice.IntN(20)/18)])
		switch dice.IntN(200) {
		case 0, 1, 2, 3:
			add = append(add, strings.Repeat("x", dice.IntN(5000)))
		case 4:
			add = append(add, strings.Repeat("x", 16370+dice.IntN(16))) // lengths on both sides of a limit in listpacks
		default:
			add = append(add, strconv.FormatInt(int64(dice.Uint64())>>dice.IntN(64), 10)+strings.Repeat("y", max(0, dice.IntN(100)-50)))
		}
	}
	return add
}
