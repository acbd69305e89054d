package keycopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/internal/hashslot"
)

const hangUp = "hang up"

// scripted is a Redis 7 without MULTI. answer gets each command as a line and returns its reply in RESP, hangUp, or "" for
// an unknown command.
func scripted(answer func(line string) string) Server {
	serve := func(nc net.Conn) {
		defer nc.Close()
		for in := redis.NewConn(nc, 0, 0); ; {
			words, err := redis.Strings(in.Receive())
			if err != nil {
				return
			}
			reply := answer(strings.Join(words, " "))
			switch {
			case reply == hangUp:
				return
			case words[0] == "HELLO":
				reply = "*2\r\n+version\r\n+7.0.0"
			case reply == "":
				reply = fmt.Sprintf("-ERR unknown command '%s', with args beginning with: %.12q", words[0], words[1:])
			}
			io.WriteString(nc, reply+"\r\n")
		}
	}
	return Server{URLs: []flagvalue.URL{{Address: "server:6379", DB: -1}}, Dial: func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go serve(far)
		return near, nil
	}}
}

func open(t *testing.T, o Options) *Copier {
	t.Helper()
	c, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// clockAt returns the reply to TIME of a server whose clock is ahead.
func clockAt(ahead time.Duration) string {
	return fmt.Sprintf("*2\r\n+%d\r\n+0", time.Now().Add(ahead).Unix())
}

func TestDeadlinesCrossClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := func(d time.Duration) int64 { return time.Now().Add(d).UnixMilli() }
		for _, test := range []struct{ name, sourceTime, targetTime, want string }{
			{"both tell the time", clockAt(-time.Hour), clockAt(3 * time.Hour), fmt.Sprint("PXAT ", in(3*time.Hour+time.Minute))},
			{"only the source", clockAt(-time.Hour), "", "PX 60000"},
			{"only the target", "", clockAt(3 * time.Hour), fmt.Sprint("PXAT ", in(3*time.Hour+time.Minute))},
		} {
			source := map[string]string{"TIME": test.sourceTime, "TYPE k": "+string", "GET k": "$1\r\nv",
				"PTTL k": ":60000", "PEXPIRETIME k": fmt.Sprint(":", in(time.Minute-time.Hour))}
			target := map[string]string{"TIME": test.targetTime, "SET k v " + test.want: "+OK"}
			var got []Event
			c := open(t, Options{Replace: true, Report: func(e Event) { got = append(got, e) },
				Source: scripted(func(line string) string { return source[line] }),
				Target: scripted(func(line string) string { return target[line] })})
			if err := c.CopyKeys(t.Context(), DB{}, []string{"k"}); err != nil || !slices.Equal(got, []Event{{Key: "k", Outcome: Copied}}) {
				t.Errorf("%s: got %v, %v, want a SET with %s", test.name, got, err, test.want)
			}
		}
	})
}

func TestCopyKeysRemovesOnlyWhatTheSourceLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := map[string]string{"TYPE ended": "+none", "TYPE skipped": "+none", "TYPE denied": "-NOPERM no access",
			"TYPE expiring": "+string", "GET expiring": "$1\r\nv", "PTTL expiring": ":-2"}
		var deleted []string
		outcomes := map[string]Outcome{}
		c := open(t, Options{Replace: true, Prefix: "p:", Skip: func(_ int, key string) bool { return key == "skipped" },
			Report: func(e Event) { outcomes[e.Key] = e.Outcome },
			Source: scripted(func(line string) string { return source[line] }),
			Target: scripted(func(line string) string {
				if key, ok := strings.CutPrefix(line, "DEL "); ok {
					deleted = append(deleted, key)
					return ":1"
				}
				return ""
			})})
		err := c.CopyKeys(t.Context(), DB{}, []string{"ended", "skipped", "denied", "expiring"})
		if got, want := fmt.Sprint(err, deleted, outcomes), "<nil> [p:ended p:expiring] map[denied:failed ended:removed expiring:removed]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestTwoNodesOfOneClusterAreOneDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := func(cluster string) Server {
			replies := map[string]string{"POLICY LIST": "*0", "INFO replication": "+master_replid:" + cluster, "SCAN 0 MATCH * COUNT 512": "*2\r\n+0\r\n*0"}
			return scripted(func(line string) string { return replies[line] })
		}
		for target, want := range map[string]string{"a": "the source and the target are the same database", "b": "<nil>"} {
			if err := open(t, Options{Source: node("a"), Target: node(target)}).Copy(t.Context(), DB{}); fmt.Sprint(err) != want {
				t.Errorf("from cluster a to %s: got %v, want %s", target, err, want)
			}
		}
	})
}

func TestRetries(t *testing.T) {
	for _, test := range []struct {
		reply, want string
		waits       bool
	}{
		{hangUp, "source: ", true},
		{"-LOADING the dataset", "source: LOADING the dataset", true},
		{"-NOAUTH Authentication required.", "source: NOAUTH Authentication required.", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := scripted(func(line string) string { return map[string]string{"TYPE k": test.reply}[line] })
			c, begun := open(t, Options{Source: server, Target: server, Replace: true, RetryTimeout: time.Minute}), time.Now()
			err := c.CopyKeys(t.Context(), DB{}, []string{"k"})
			if took := time.Since(begun); !strings.HasPrefix(fmt.Sprint(err), test.want) || took >= time.Minute != test.waits || took > 2*time.Minute {
				t.Errorf("%s: got %v after %v, want %s", test.reply, err, took, test.want)
			}
		})
	}
}

func TestOnTargetEndsTheCall(t *testing.T) {
	server, refusal := scripted(func(string) string { return "" }), errors.New("not the leader")
	_, err := Open(t.Context(), Options{Source: server, Target: server, OnTarget: func(redis.Conn) error { return refusal }})
	if !errors.Is(err, refusal) {
		t.Errorf("got %v, want %v", err, refusal)
	}
}

func TestPasswordIsInNoError(t *testing.T) {
	for _, reply := range []string{"", "-ERR hunter2-and-more-than-is-echoed is wrong"} {
		server := scripted(func(string) string { return reply })
		server.URLs[0].Password = "hunter2-and-more-than-is-echoed"
		if _, err := server.Connect(t.Context()); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("reply %q: got %v", reply, err)
		}
	}
}

func TestTemporaryKeysShareTheSlot(t *testing.T) {
	// The slots are redis-server's replies to CLUSTER KEYSLOT.
	for key, slot := range map[string]int{"123456789": 12739, "a{123456789}b{c}": 12739, "": 0, "foo": 12182, "{foo}{": 12182} {
		for _, beside := range []bool{false, true} {
			w := writer{side: &side{owners: []string{}}, tagAsSuffix: beside}
			if name := w.temporaryFor(key); hashslot.Of(key) != slot || hashslot.Of(name) != slot {
				t.Errorf("%q is in slot %d and %q in %d, want %d", key, hashslot.Of(key), name, hashslot.Of(name), slot)
			}
		}
	}
}

func TestDigest(t *testing.T) {
	sum := func(kind, words string) uint64 {
		var reply []any
		for word := range strings.FieldsSeq(words) {
			reply = append(reply, []byte(word))
		}
		var d digest
		d.add(t.Context(), elementsOf(kind, reply))
		return d.sum
	}
	for _, test := range []struct {
		kind, a, b string
		equal      bool
	}{
		{"set", "a b", "b a a", true},
		{"set", "a b", "a", false},
		{"list", "a b", "b a", false},
		{"list", "a a", "a", false},
		{"hash", "a 1 b 2", "a 2 b 1", false},
		{"hash", "ab c", "a bc", false},
		{"zset", "a 0.1 b -0", "b 0 a 0.10000000000000001", true},
		{"zset", "a inf", "a -inf", false},
	} {
		if equal := sum(test.kind, test.a) == sum(test.kind, test.b); equal != test.equal {
			t.Errorf("%s %q and %q: equal is %v", test.kind, test.a, test.b, equal)
		}
	}
}
