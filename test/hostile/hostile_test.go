//go:build long

package hostile

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

func TestMain(m *testing.M) { suite.Main(m) }

// Each attack is a script that works: with a harmless size, it has the same reply as on
// redis-server. Otherwise a spelling mistake could look like a good defence.
func TestAttacksAreScripts(t *testing.T) {
	need.Programs(t, "redis-server")
	redis, err := harness.StartRedis(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Kill()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*harness.Node{redis, c.Nodes[0]} {
		if err := fill(n.Addr, 10); err != nil {
			t.Fatal(err)
		}
	}
	for _, family := range families {
		for _, attack := range family.attacks {
			suite.MustDo(t, redis, "SCRIPT", "FLUSH") // a new interpreter, because attacks leave traces in that of Redis 7.0.12
			want, err := try(redis, attack)
			if err != nil {
				t.Errorf("%s: redis-server replies %s", attack.name, describe(want, err))
				continue
			}
			got, err := try(c.Nodes[0], attack)
			if (err != nil || fmt.Sprint(got) != fmt.Sprint(want)) && attack.lacks == "" {
				t.Errorf("%s: got %s, redis-server replies %s", attack.name, describe(got, err), describe(want, nil))
			}
		}
	}
}

// try sends the harmless form of an attack.
func try(n *harness.Node, attack attack) (any, error) {
	conn, err := n.Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	return attack.try(conn, harmless)
}

// Each attack is sent to a cluster of three nodes that also has other clients. All nodes go on, no
// other client gets an error or waits longer than mostWait, and at the end all nodes have the same
// state. Then all nodes are killed, run the scripts again from their logs, and have that state again.
//
// HOLDFAST_HOSTILE says how often this is done. Default: 1. With 0 it is done with one random attack of each family and with
// low limits, and other clients may wait five times as long.
//
//	go test -tags long ./test/hostile -run TestHostileScripts/patterns -v
func TestHostileScripts(t *testing.T) {
	rounds, slack, families := harness.Setting(t, "HOLDFAST_HOSTILE", 1, strconv.Atoi), 1, families
	scale := full
	if rounds == 0 {
		seed := harness.Seed(t)
		t.Logf("HOLDFAST_SEED=%d", seed)
		rounds, slack, families, scale = 1, 5, sample(seed), small
	}
	a, err := open(suite.Binary, t.TempDir(), scale, slack)
	if err != nil {
		t.Fatal(err)
	}
	defer a.close()
	var outcomes []outcome
	defer func() { t.Logf("\n%s", table(outcomes)) }()
	for range rounds {
		began := time.Now()
		for _, family := range families {
			t.Run(family.name, func(t *testing.T) {
				for i, attack := range family.attacks {
					t.Run(attack.name, func(t *testing.T) {
						o, err := a.evaluate(attack, a.Nodes[i%len(a.Nodes)])
						if err != nil {
							t.Fatal(err)
						}
						if outcomes = append(outcomes, o); o.broken != nil {
							t.Error(o.broken)
						}
					})
				}
			})
		}
		a.restart(t, time.Since(began))
	}
}

// sample returns one attack of each family.
func sample(seed uint64) (some []family) {
	random := rand.New(rand.NewPCG(seed, 0))
	for _, f := range families {
		one := random.IntN(len(f.attacks))
		some = append(some, family{f.name, f.attacks[one : one+1]})
	}
	return some
}

// table shows the outcomes in columns.
func table(outcomes []outcome) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "attack\tothers waited\tlimit\tprocessor\treply after\tmemory\treply")
	for _, o := range outcomes {
		if o.broken != nil {
			o.reply = fmt.Sprintf("BROKEN: %v; %s", strings.ReplaceAll(o.broken.Error(), "\n", ", "), o.reply)
		}
		ms := func(d time.Duration) string { return fmt.Sprint(d.Milliseconds(), " ms") }
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d MB\t%s\n", o.name, ms(o.wait), ms(o.limit), ms(o.used), ms(o.took), o.memory>>20, o.reply)
	}
	w.Flush()
	return text.String()
}
