package drill

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// drawingHeight is the height of a chart's SVG drawing in its own coordinates, which the browser stretches to the width
// of the page. x counts columns, and y runs from 0 at the top to drawingHeight. Text is placed outside the drawing,
// with positions in per cent.
const drawingHeight = 100

// maxColumns limits the number of columns in a chart. In a long run, each column combines several Moments, each of
// which covers a tenth of a second.
const maxColumns = 900

// chart is a drawing of throughput, latency and faults during a part of the run.
type chart struct {
	Title, Subtitle string
	Columns         int
	Replies         string      // SVG path of the area that shows replies per second
	Errors          []chartSpan // the columns with errors from nodes that were not down
	P50, P99        string      // SVG paths of the lines for median and 99th-percentile latency
	Faults          []chartSpan
	Times           []tick // labels of the time axis
	Rates           []tick
	Waits           []tick
}

// chartSpan is a highlighted range of columns in a chart, which shows a fault or errors.
type chartSpan struct {
	X, Width float64
	Class    string // role of the broken node, such as leader or follower
	Verb     string // kind of fault, such as kill, pause, cut, stop or failover
	Title    string
}

// tick is a label on an axis.
type tick struct {
	At   float64 // position in per cent, from the left or from the top
	Text string
}

// newChart draws moments[from:to] and the faults during that time. The times of faults are relative to moments[0], and
// topRate is the top of the axis of replies per second.
func newChart(moments []Moment, from, to int, faults []fault, topRate float64) chart {
	from, to = max(0, from), min(to, len(moments))
	each := max(1, (to-from+maxColumns-1)/maxColumns) // number of moments per column
	var rates, p50, p99 []float64
	c := chart{}
	for first := from; first < to; first += each {
		group := moments[first:min(first+each, to)]
		replies, errors := 0, 0
		var halves, worst time.Duration
		var medians []time.Duration
		for _, m := range group {
			replies, errors = replies+m.Replies, errors+m.Errors
			worst = max(worst, m.P99)
			if m.P50 > 0 {
				medians = append(medians, m.P50)
			}
		}
		if len(medians) > 0 {
			slices.Sort(medians)
			halves = medians[len(medians)/2]
		}
		rates = append(rates, float64(replies)/(float64(len(group))*Tick.Seconds()))
		p50 = append(p50, waitHeight(halves))
		p99 = append(p99, waitHeight(worst))
		if errors > 0 {
			c.Errors = append(c.Errors, chartSpan{X: float64(len(rates) - 1), Width: 1, Title: fmt.Sprintf("%d errors", errors)})
		}
	}
	c.Columns = len(rates)
	c.Replies = area(rates, topRate)
	c.P50, c.P99 = steps(p50), steps(p99)
	column := func(at time.Duration) float64 {
		return (float64(at)/float64(Tick) - float64(from)) / float64(each)
	}
	for _, f := range faults {
		begin, end := max(0, column(f.at)), min(float64(c.Columns), column(f.back))
		if end <= 0 || begin >= float64(c.Columns) || end < begin {
			continue
		}
		verb, _, _ := strings.Cut(f.kind, "-")
		class := f.kind[strings.LastIndexByte(f.kind, '-')+1:]
		c.Faults = append(c.Faults, chartSpan{begin, end - begin, class, verb,
			fmt.Sprintf("%s, %s, at %.1f s: pause %s ms", inWords(f.kind), f.victim, f.at.Seconds(), Millis(f.pause))})
	}
	for i := range 3 {
		rate := topRate * float64(2-i) / 2
		c.Rates = append(c.Rates, tick{float64(i) * 50, Thousands(int(rate))})
	}
	for _, wait := range []time.Duration{100 * time.Microsecond, time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, time.Second, 10 * time.Second} {
		c.Waits = append(c.Waits, tick{waitHeight(wait), shortDuration(wait)})
	}
	return c
}

// timeAxis labels the time axis of a chart, given the times at which the chart begins and ends. The argument zero is
// the time that is labelled 0.
func (c *chart) timeAxis(from, to, zero time.Duration) {
	span := to - from
	if span <= 0 {
		return
	}
	step := time.Hour
	for _, s := range []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second, time.Minute,
		2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute} {
		if span/s <= 7 {
			step = s
			break
		}
	}
	for at := (from - zero).Truncate(step); at <= to-zero; at += step {
		if place := float64(at+zero-from) / float64(span) * 100; place >= 0 && place <= 100 {
			c.Times = append(c.Times, tick{place, shortDuration(at)})
		}
	}
}

func shortDuration(d time.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d.Abs() < time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d.Microseconds())/1000)
	case d.Abs() < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%g s", d.Seconds())
	case d%time.Minute == 0:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	}
	return fmt.Sprintf("%d:%02d min", int(d.Minutes()), int(d.Seconds())%60)
}

// waitHeight returns the y coordinate for a latency, or NaN if wait is not positive. The axis is logarithmic, from 0.1
// ms at the bottom to 10 s at the top.
func waitHeight(wait time.Duration) float64 {
	if wait <= 0 {
		return math.NaN()
	}
	return min(max(drawingHeight*(1-scale(wait)), 0), drawingHeight)
}

// scale returns the position of a latency on a logarithmic axis: 0 for 0.1 ms, and 1 for 10 s.
func scale(wait time.Duration) float64 {
	return math.Log10(max(float64(wait)/float64(100*time.Microsecond), 1)) / 5
}

// area returns the SVG path of a filled area with one value per column. A value equal to top reaches the upper edge of
// the drawing.
func area(values []float64, top float64) string {
	var path strings.Builder
	fmt.Fprintf(&path, "M0,%d", drawingHeight)
	for i, value := range values {
		fmt.Fprintf(&path, "V%sH%d", number(drawingHeight*(1-min(1, value/top))), i+1)
	}
	fmt.Fprintf(&path, "V%dZ", drawingHeight)
	return path.String()
}

// steps returns the SVG path of a step line with one y coordinate per column. A NaN leaves a gap.
func steps(heights []float64) string {
	var path strings.Builder
	drawing := false
	for i, y := range heights {
		switch {
		case math.IsNaN(y):
			drawing = false
			continue
		case drawing:
			fmt.Fprintf(&path, "V%s", number(y))
		default:
			fmt.Fprintf(&path, "M%d,%s", i, number(y))
		}
		fmt.Fprintf(&path, "H%d", i+1)
		drawing = true
	}
	return path.String()
}

// number formats x with at most one decimal.
func number(x float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.1f", x), "0"), ".")
}

// topRate returns the top of the throughput axis: a round number of replies per second that no moment exceeds.
func topRate(moments []Moment) float64 {
	most := 1.0
	for _, m := range moments {
		most = max(most, float64(m.Replies)/Tick.Seconds())
	}
	decade := math.Pow(10, math.Floor(math.Log10(most)))
	for _, factor := range []float64{1, 1.2, 1.6, 2, 3, 4, 5, 6, 8} {
		if decade*factor >= most {
			return decade * factor
		}
	}
	return decade * 10
}
