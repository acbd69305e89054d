//go:build long

package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Every trial has a row with figures, and the page gets them in the section of --zones alone. The test does not check them.
func TestZones(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server", newerRedis())
	dir := t.TempDir()
	binary, err := harness.Build(dir)
	if err != nil {
		t.Fatal(err)
	}
	page, rest := filepath.Join(dir, "page.md"), endMark+beginMark+"other results\n"+endMark
	writeFile(t, page, "before\n"+zonesMark+"old\n"+rest)
	o := options{zones: true, sessions: 1000, before: binary, report: page, rounds: 1, duration: 20 * time.Millisecond, warmUp: 1, others: 1e9, dir: dir}
	o.only = regexp.MustCompile(`(0.4ms|1ms|20ms|loopback) (default|waitaof|always|none|local)$|express 1ms before-touch|1ms-slow`)
	var out strings.Builder
	err = run(o, &out)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil || !strings.HasPrefix(string(text), "before\n"+zonesMark+"\n**Round trips of") || !strings.HasSuffix(string(text), rest) {
		t.Errorf("the page: %v\n%s", err, text)
	}
	const ratio = ` \| \d+\.\d\d \(\S+ to \S+\)`
	rows := []string{"`PING` takes [1-9]\\d*\\.\\d\\d ms between zones", `previous build in A, B, C use the nodes in [ABC], [ABC], [ABC]\.`}
	for _, trial := range slices.Concat(o.trials(at400us), o.trials(at1ms), o.trials(at20ms)) {
		figures := `(\d+\.\d\d[ /|]+){4}\d+\.\d\d(` + ratio + `){4}`
		rows = append(rows, zoneRow(zoneLoads[trial.load].title, trial.store, figures))
	}
	for _, trial := range o.trials(loopback) {
		rows = append(rows, zoneRow(loopbackLoads[trial.load].title, trial.store, `\d+`+ratio))
	}
	rows = append(rows, "with phpredis's handler"+ratio, `fsyncs of 2 ms \| 400 \| Preset alone .*`+ratio+ratio)
	const slowLog = `( \| [1-9]\d*){2} \| ([2-9]|\d\d+)\.\d\d \|` // entries, fsyncs, and at least 2 ms for each
	rows = append(rows, `with fsyncs of 2 ms\.\*\*.*\n\n(\|.*\n){2}.*`+slowLog)
	for _, row := range rows {
		if !regexp.MustCompile(row).MatchString(out.String()) {
			t.Errorf("nothing like %s in\n%s", row, out.String())
		}
	}
}

// zoneRow returns the pattern of a row. HOLDFAST_BIN may be a release without local touches.
func zoneRow(load string, s zoneStore, figures string) string {
	if s.name == "local" {
		figures += `|[ |]*unsupported`
	}
	return regexp.QuoteMeta("| "+load+" | "+s.title+" | ") + "(" + figures + ")"
}

// Each ratio divides the right zones of the right stores, round by round.
func TestZoneRatios(t *testing.T) {
	none, touch, local := policyStores[0], policyStores[1], policyStores[2]
	r := &zoneResults{outcomes: map[zoneTrial][]outcome{}, unsupported: map[zoneStore]bool{local: true}}
	r.conditions = map[setting]string{at1ms: "Calm."}
	for round, speed := range []float64{1, 3, 2} { // of the machine
		add := func(load string, s zoneStore, a, b, c float64) {
			trial := zoneTrial{load, at1ms, s}
			r.outcomes[trial] = append(r.outcomes[trial], outcome{waits: [zoneCount][]float64{{a * speed}, {b * speed}, {0, c * speed, 99}}})
		}
		for _, load := range []string{"django", "express"} {
			add(load, defaultRedis, 1, 3, 5)
			add(load, durableRedis, 10, 12, 14)
			add(load, none, 4, 8, 6)
			add(load, touch, 3, 3, 3+float64(round)*0.8)
		}
		for s, rate := range map[zoneStore]float64{syncingRedis: 100, none: 50, touch: 120} {
			trial := zoneTrial{"web", loopback, s}
			r.outcomes[trial] = append(r.outcomes[trial], outcome{rate: rate * speed})
		}
	}
	o := options{only: regexp.MustCompile("django|express")}
	text := r.markdown(o) + r.bySetting(o, r.waits)
	for _, want := range []string{
		"a read from the worst zone ÷ Redis in another zone | 2.00 (2.00 to 2.00) | 0.95 (0.75 to 1.15) † | unsupported |",
		"mean of the zones ÷ Redis in another zone | 1.50 (1.50 to 1.50) | 0.82 (0.75 to 0.88) |",
		"one in ten saves ÷ Redis with fsync | 0.50 (0.50 to 0.50) | 1.20 (1.20 to 1.20) | unsupported |",
		"| Express with a pool | Preset alone | 8.00 / 16.00 / 12.00 | 99.00 | 0.00 | 1.00 (1.00 to 1.00) | 2.00 (2.00 to 2.00) | 1.50 (1.50 to 1.50) | 1.50 (1.50 to 1.50) | 0.50 (0.50 to 0.50) |",
		"| Express with a pool | 2.00 / 6.00 / 10.00 | 20.00 / 24.00 / 28.00 | 8.00 / 16.00 / 12.00 | 6.00 / 6.00 / 9.20 |\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %s in\n%s", want, text)
		}
	}
}

// Each headline is among the trials of a full run, and divides the right zones.
func TestHeadlines(t *testing.T) {
	o := options{before: "old"}
	waits := map[zoneStore][zoneCount][]float64{
		defaultRedis:        {{1}, {3}, {5}},
		durableRedis:        {{2}, {9}, {11}},
		noPolicy:            {{4}, {8}, {6}},
		noPolicy.previous(): {{10}, {30}, {20}},
	}
	r := &zoneResults{outcomes: map[zoneTrial][]outcome{}}
	for _, trial := range slices.Concat(o.trials(at5ms), o.trials(at20ms), o.trials(slowDisks)) {
		if trial.store.touch == "" {
			r.outcomes[trial] = []outcome{{waits: waits[trial.store], log: logWork{entries: 500, fsyncs: 200, fsyncSeconds: 0.5}}}
		}
	}
	text := compact(r.headlines(o)) + compact(r.acrossZones(o, slowDisks))
	for _, want := range []string{
		"20 ms: a lone write from the worst zone ÷ Redis in another zone | 2.00",
		"20 ms: overlapping reads from the worst zone ÷ Redis in another zone | 2.00",
		"5 ms: Laravel from B and C ÷ Redis with `WAITAOF` from there | 0.70",
		"| 0.30 (0.30 to 0.30) | 500 | 200 | 2.50 |\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %s in\n%s", want, text)
		}
	}
}

// Redis's own zone does not count, and each policy is compared with the same one on the previous build.
func TestExpressTables(t *testing.T) {
	r := &zoneResults{outcomes: map[zoneTrial][]outcome{}}
	add := func(s zoneStore, a, b, c float64, cpu time.Duration) {
		got := outcome{waits: [zoneCount][]float64{{a}, {b}, {c}}, cpu: cpu * time.Millisecond}
		r.outcomes[zoneTrial{"multiplexed-2000", at400us, s}] = []outcome{got, got}
	}
	add(defaultRedis, 99, 3, 5, 1)
	add(noPolicy, 4, 8, 6, 6)
	add(localTouches, 1, 2, 3, 3)
	add(noPolicy.previous(), 10, 30, 20, 12)
	add(localTouches.previous(), 5, 5, 5, 15)
	text := r.markdown(options{})
	for _, want := range []string{
		"| 0.4 ms | 2000 | 4.00; 5.0 | 6.00; 8.0 | 1.50 (1.50 to 1.50) | 2.00; 3.0 | 0.50 (0.50 to 0.50) | 0.33 / 2.00 / 1.00 |\n\n",
		"| 0.4 ms | 2000 | Preset alone | 20.00; 30.0 | 5.00 (5.00 to 5.00) | 0.30 (0.30 to 0.30) | 0.50 (0.50 to 0.50) |\n",
		"| 0.4 ms | 2000 | `TOUCH 5%,local` | 5.00; 5.0 | 1.25 (1.25 to 1.25) | 0.40 (0.40 to 0.40) | 0.20 (0.20 to 0.20) |\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %s in\n%s", want, text)
		}
	}
}

func TestEachZoneHasItsOwnSessions(t *testing.T) {
	trial := zoneTrial{"multiplexed-100", at1ms, noPolicy}
	keys := map[string]bool{}
	for zone := range zoneCount {
		for _, a := range trial.arrivals(30*trial.zoneSessions(), time.Second, newUsers(zone, 1)) {
			keys[a.key] = true
		}
		want := (zone + 1) * trial.zoneSessions()
		if len(keys) != want {
			t.Errorf("up to zone %d: got %d sessions, want %d", zone, len(keys), want)
		}
	}
}

func TestOneExpressRequestInTenSaves(t *testing.T) {
	trial := zoneTrial{"multiplexed-200", at20ms, noPolicy}
	sent := map[string]int{}
	for _, a := range trial.arrivals(200, time.Second, newUsers(0, 1)) {
		for _, e := range express(a.webSession) {
			sent[e.args[0]]++
		}
	}
	want := map[string]int{"GET": 200, "EXPIRE": 180, "SET": 20}
	if !maps.Equal(sent, want) {
		t.Errorf("got %v, want %v", sent, want)
	}
}

// A store that has lost its sessions would be fast, so it fails the run.
func TestLostSessionsFail(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server")
	redis, err := harness.StartRedis(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Kill()
	w := &world{clients: map[route]pool{}}
	w.redisAddrs = map[target][zoneCount]string{always: {redis.Addr}}
	defer w.close()
	for _, load := range []string{"django", "express", "laravel", "spring", "reads", "multiplexed-100"} {
		trial := zoneTrial{load, at1ms, syncingRedis}
		c, err := w.client(trial, 0)
		if err == nil { // the pool is warm already
			_, err = trial.sendAtRate(c, 0, newUsers(0, 1))
		}
		if err == nil || !strings.Contains(err.Error(), "answered") {
			t.Errorf("%s: got %v, want a wrong answer", load, err)
		}
	}
	_, err = w.saturate(zoneTrial{"extend", loopback, syncingRedis}, 1)
	if err == nil || !strings.Contains(err.Error(), "answered") {
		t.Errorf("on loopback: got %v, want a wrong answer", err)
	}
}
