package resp

import (
	"slices"
	"strings"
	"testing"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// A node of version 2 polls the others before POLICY SET, and refuses it unless all of them answer.
func TestPolicyPollIsAnswered(t *testing.T) {
	s, _ := serve(t, DefaultConfig(), newMemoryStore())
	for kind, known := range map[string]bool{"touch": true, "later": false} {
		if answer := s.Receive(encodeQuestion(askPolicy, []byte(kind)), status.Position{}); len(answer) > 0 != known {
			t.Errorf("%s: answer %q", kind, answer)
		}
	}
}

// Only operators change policies, and not in transactions and scripts.
func TestPolicyPermissions(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	c.want("+OK\r\n", "MULTI")
	c.want("-"+errNoMulti.Error()+"\r\n", "POLICY", "SET", "", "touch", "1%")
	c.want("+OK\r\n", "DISCARD")
	if got := c.do("EVAL", "return redis.call('policy', 'set', '', 'touch', '1%')", "0"); !strings.HasPrefix(got, "-ERR This Redis command is not allowed from script") {
		t.Errorf("in a script: %q", got)
	}
	c.want("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "~sess:*", "+@all", "-@admin")
	c.want("+OK\r\n", "AUTH", "app", "x")
	for _, args := range [][]string{{"SET", "", "touch", "1%"}, {"DEL", ""}, {"LIST"}, {"TEST", "other"}} {
		if got := c.do(append([]string{"POLICY"}, args...)...); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%v: %q", args, got)
		}
	}
	c.want("*0\r\n", "POLICY", "TEST", "sess:1")
	if got := c.do("POLICY", "HELP"); !strings.Contains(got, "SET prefix <TOUCH percentage | EVICT class |") {
		t.Errorf("got %q", got)
	}
}

func TestPresetAroundTrial(t *testing.T) {
	store := newMemoryStore()
	store.status.Version = fsm.LatestVersion
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	const own, trial = "PRESET express PATH id", "PRESET express PATH id OBSERVE"
	for lines, want := range map[string]string{
		trial + ";SET sess: MARK login FENCE 1h,observe;" + own:     "fence 1h mark login user @json.id",
		own + ";SET sess: SHAPE uuid FENCE 1h,all;" + trial:         "fence 1h,all,observe mark login shape uuid user @json.id",
		trial + ";SET sess: MARK off;" + trial + ";" + own:          "fence 10m mark off user @json.id",
		trial + " GUEST 0;SET sess: USER @json.uid;PRESET express":  "fence 10m guest 0 mark login user @json.uid",
		trial + " SHAPE uuid;" + own:                                "fence 10m mark login shape uuid user @json.id",
		"PRESET koa PREFIX sess: PATH id SHAPE [0-9]{9}":            "fence 10m mark login shape [0-9]{9} user @json.id",
		trial + ";SET sess: USER @json.uid;" + own:                  "fence 10m mark login user @json.id",
		"PRESET spring PREFIX sess: OBSERVE;PRESET fastify PATH id": "fence 10m mark login user @json.id",
		own + ";SET sess: MARK off FENCE 1h GUEST 0;" + own:         "fence 10m guest 0 mark login user @json.id",
	} {
		c.do("POLICY", "DEL", "sess:")
		for line := range strings.SplitSeq(lines, ";") {
			c.want("+OK\r\n", strings.Fields("POLICY "+line)...)
		}
		words := slices.DeleteFunc(strings.Fields(c.do("POLICY", "LIST")), func(w string) bool { return w[0] == '*' || w[0] == '$' || w == "sess:" })
		if got := strings.Join(words, " "); got != want {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
}

func TestPolicyRefusesUnitM(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	for _, options := range []string{"LIFETIME 3M", "cap 1 idle 3M", "Probation 1M", "FENCE 3M,all"} {
		if got := c.do(strings.Fields("POLICY SET s: " + options)...); !strings.Contains(got, "minutes or months") {
			t.Errorf("%s: got %q", options, got)
		}
	}
	c.want("*0\r\n", "POLICY", "LIST")
	c.want("+OK\r\n", "POLICY", "SET", "3M", "LIFETIME", "3H", "IDLE", "3m", "FENCE", "3MS", "GUEST", "3M")
}
