package drill

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// sample returns the report of ten seconds. At 2.5 s a leader is killed, and no client gets a
// reply for 0.6 s. At 7 s a follower is cut off.
func sample() *Report {
	r := &Report{
		pauses: map[string]Pauses{"kill-leader": {600 * time.Millisecond}, "cut-follower": {20 * time.Millisecond}, "restart": {5 * time.Millisecond}},
		faults: []fault{
			{"kill-leader", "n2", 2500 * time.Millisecond, 3500 * time.Millisecond, 600 * time.Millisecond},
			{"cut-follower", "n1", 7 * time.Second, 8250 * time.Millisecond, 20 * time.Millisecond},
		},
		Findings: Findings{Writes: 9000, Reads: 1234, Exempted: 3},
		lasted:   10 * time.Second,
	}
	r.Settings.Add("Extra flags of nodes", "--snapshot-bytes 1 <b>")
	for i := range 100 {
		m := Moment{Replies: 150, P50: time.Millisecond, P99: 10 * time.Millisecond}
		if i >= 25 && i < 31 {
			m = Moment{}
		}
		r.moments = append(r.moments, m)
	}
	return r
}

func write(t *testing.T, p Page) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "report.html")
	if err := WritePage(file, p); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The report is well-formed, and loads nothing else.
func TestPage(t *testing.T) {
	bad := sample()
	bad.Findings.Lost, bad.Differ = 3, errors.New("the digests differ")
	bad.Findings.Details = []string{"GET <count> was 3"}
	for name, p := range map[string]Page{
		"good": sample().page(), "bad": bad.page(), "empty": (&Report{}).page(),
		"peers": {Peers: []PeerTable{{Columns: []string{"n"}, Rows: []PeerRow{{"etcd", false, []Cell{{"1", true}}}}}}},
	} {
		text := write(t, p)
		if reference := regexp.MustCompile(`(?i)https?:|//\w|\b(src|href|action|data)\s*=|url\(|@import|<script|<link|<iframe`).FindString(text); reference != "" {
			t.Errorf("%s: there is %q in the page", name, reference)
		}
		if strings.Contains(text, "NaN") || strings.Contains(text, "ZgotmplZ") || strings.Contains(text, "<b>\"") {
			t.Errorf("%s: the page has what is no value", name)
		}
		if err := wellFormed(text); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !strings.Contains(text, "prefers-color-scheme: dark") || !strings.Contains(text, "<title>"+p.Title) {
			t.Errorf("%s: no dark colours or no title", name)
		}
	}
	if text := write(t, sample().page()); !strings.Contains(text, "PASSED") || !strings.Contains(text, "2 faults in 10 s; 10,234 commands answered; the longest pause was 600.0 ms (leader killed)") {
		t.Error("the good report does not say so")
	}
	text := write(t, bad.page())
	for _, want := range []string{"FAILED", "A guarantee was broken: 3 acknowledged writes lost, the states of the nodes differ", "GET &lt;count&gt; was 3", "--snapshot-bytes 1 &lt;b&gt;"} {
		if !strings.Contains(text, want) {
			t.Errorf("the bad report does not say %q", want)
		}
	}
}

// wellFormed checks that every element is closed where it should be.
func wellFormed(text string) error {
	body, ok := strings.CutPrefix(text, "<!doctype html>")
	if !ok {
		return errors.New("no doctype")
	}
	d := xml.NewDecoder(strings.NewReader(body))
	d.Entity = xml.HTMLEntity
	for {
		if _, err := d.Token(); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Gaps and faults are drawn at the right time.
func TestChart(t *testing.T) {
	r := sample()
	c := newChart(r.moments, 0, 100, r.faults, 2000)
	if c.Columns != 100 {
		t.Fatalf("%d columns", c.Columns)
	}
	// There are no replies from column 25 to 31, and only there.
	heights := drawn(t, c.Replies)
	for i, y := range heights {
		want := 25.0 // 1500 of 2000 a second
		if i >= 25 && i < 31 {
			want = drawingHeight
		}
		if y != want {
			t.Errorf("column %d is at %v, want %v", i, y, want)
		}
	}
	for name, path := range map[string]string{"p50": c.P50, "p99": c.P99} {
		if moves := regexp.MustCompile(`M\d+`).FindAllString(path, -1); !slices.Equal(moves, []string{"M0", "M31"}) {
			t.Errorf("%s begins at %v: %s", name, moves, path)
		}
		if !strings.Contains(path, "H25M31") {
			t.Errorf("%s does not end at the gap: %s", name, path)
		}
	}
	want := []chartSpan{{X: 25, Width: 10, Class: "leader", Verb: "kill"}, {X: 70, Width: 12.5, Class: "follower", Verb: "cut"}}
	for i, m := range c.Faults {
		m.Title = ""
		if i >= len(want) || m != want[i] {
			t.Errorf("fault %d: %+v", i, m)
		}
	}
	text := write(t, r.page())
	for _, place := range []string{`<rect class="band kill leader" x="25.00" y="0" width="10.00"`, `<rect class="band cut follower" x="70.00" y="0" width="12.50"`, `style="left:25%">leader killed<`} {
		if !strings.Contains(text, place) {
			t.Errorf("the page has no %s", place)
		}
	}
}

// drawn parses the path of an area, and returns the height over each column.
func drawn(t *testing.T, path string) (heights []float64) {
	t.Helper()
	for _, step := range regexp.MustCompile(`V([\d.]+)H(\d+)`).FindAllStringSubmatch(path, -1) {
		var y float64
		fmt.Sscan(step[1], &y)
		heights = append(heights, y)
		if step[2] != fmt.Sprint(len(heights)) {
			t.Fatalf("column %d ends at %s", len(heights), step[2])
		}
	}
	return heights
}

// A close-up begins half a second before its fault.
func TestCloseup(t *testing.T) {
	r := sample()
	f, ok := r.typical("kill-leader")
	c := r.closeup(f, 2000)
	if !ok || c.Columns != 30 || len(c.Faults) != 1 || c.Faults[0].X != 5 || c.Faults[0].Width != 10 {
		t.Errorf("%v: %d columns, faults %+v", ok, c.Columns, c.Faults)
	}
	heights := drawn(t, c.Replies)
	if heights[4] == drawingHeight || heights[5] != drawingHeight || heights[10] != drawingHeight || heights[11] == drawingHeight {
		t.Errorf("the gap is elsewhere: %v", heights)
	}
	i := slices.IndexFunc(c.Times, func(t tick) bool { return t.Text == "0" })
	if i < 0 || c.Times[i].At < 16.6 || c.Times[i].At > 16.7 { // 5 of 30 columns
		t.Errorf("time 0 is not at the fault: %+v", c.Times)
	}
	if _, ok := r.typical("pause-leader"); ok {
		t.Error("a fault that never was")
	}
}

// An hour fits into the columns of a page. In a column with several moments, the longest wait and
// the errors are still visible.
func TestLongChart(t *testing.T) {
	moments := make([]Moment, 36_000)
	for i := range moments {
		moments[i] = Moment{Replies: 100, P50: time.Millisecond, P99: time.Millisecond}
	}
	moments[18_000].P99, moments[18_000].Errors = 10*time.Second, 1
	c := newChart(moments, 0, len(moments), []fault{{kind: "kill-leader", at: 30 * time.Minute, back: 30*time.Minute + time.Second}}, 1000)
	if c.Columns != maxColumns {
		t.Errorf("%d columns", c.Columns)
	}
	if !strings.Contains(c.P99, "V0H451") || len(c.Errors) != 1 || c.Errors[0].X != 450 || c.Faults[0].X != 450 {
		t.Errorf("errors %+v, faults %+v, p99 %s", c.Errors, c.Faults, c.P99)
	}
}

func TestWords(t *testing.T) {
	for n, want := range map[int]string{0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567"} {
		if got := Thousands(n); got != want {
			t.Errorf("%d is %s", n, got)
		}
	}
	for d, want := range map[time.Duration]string{0: "0", 100 * time.Microsecond: "0.1 ms", 10 * time.Millisecond: "10 ms", -500 * time.Millisecond: "-500 ms",
		1500 * time.Millisecond: "1.5 s", 2 * time.Minute: "2 min", 90 * time.Second: "1:30 min"} {
		if got := shortDuration(d); got != want {
			t.Errorf("%v is %s", d, got)
		}
	}
	if got := topRate([]Moment{{Replies: 131}, {Replies: 3}}); got != 1600 {
		t.Errorf("1310 a second fit below %v", got)
	}

}
