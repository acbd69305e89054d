package main

import (
	"fmt"
	"math"
	"strings"
)

// lines are the targets in the drawing. The colours can be read on white and on black.
var lines = []struct {
	target
	legend int // x of its name
	name   string
	style  string
}{
	{stock, 60, "default Redis", `stroke="#d9622b" stroke-dasharray="6 4"`},
	{always, 210, "Redis with fsync", `stroke="#d9622b"`},
	{leader, 380, "Holdfast, at the leader", `stroke="#3b82d6" stroke-dasharray="6 4"`},
	{viaAgent, 590, "Holdfast, through an agent", `stroke="#3b82d6"`},
}

// draw returns a drawing (SVG): the rate and the latency of a web application with one connection,
// by the number of concurrent requests. Both axes of values are logarithmic.
func draw(results map[benchmark][]sample) string {
	var svg strings.Builder
	svg.WriteString(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 840 340" font-family="system-ui, sans-serif" font-size="13" fill="#808080">` + "\n")
	for _, line := range lines {
		fmt.Fprintf(&svg, `<path d="M%d,16h30" stroke-width="2.5" %s/><text x="%d" y="20">%s</text>`+"\n", line.legend, line.style, line.legend+38, line.name)
	}
	drawPanel(&svg, 60, "requests per second", results, func(s []sample) float64 { return mean(s, sample.getRate) })
	drawPanel(&svg, 490, "latency in ms (p50)", results, func(s []sample) float64 { return median(s, sample.getP50) })
	svg.WriteString("</svg>\n")
	return svg.String()
}

// drawPanel draws a line for each target. left is the x of the axis.
func drawPanel(svg *strings.Builder, left float64, name string, results map[benchmark][]sample, of func([]sample) float64) {
	const top, width, height = 70, 330, 210
	var loads []load
	least, most := math.Inf(1), 0.0
	for _, l := range reportLoads {
		if l.command != "WEB" || !complete(l, results) {
			continue
		}
		loads = append(loads, l)
		for _, line := range lines {
			value := of(results[benchmark{l, line.target}])
			least, most = min(least, value), max(most, value)
		}
	}
	if len(loads) == 0 {
		return
	}
	ticks := ticks(least, most)
	first, last := math.Log(ticks[0]), math.Log(ticks[len(ticks)-1])
	x := func(i int) float64 { return left + width*(float64(i)+0.5)/float64(len(loads)) }
	y := func(value float64) float64 { return top + height*(last-math.Log(value))/(last-first) }

	fmt.Fprintf(svg, `<text x="%g" y="%d" font-weight="bold">%s</text>`+"\n", left, top-18, name)
	for _, tick := range ticks {
		fmt.Fprintf(svg, `<path d="M%g,%.1fh%d" stroke="#808080" stroke-opacity="0.35"/><text x="%g" y="%.1f" text-anchor="end">%g</text>`+"\n",
			left, y(tick), width, left-8, y(tick)+4, tick)
	}
	for i, l := range loads {
		fmt.Fprintf(svg, `<text x="%.1f" y="%d" text-anchor="middle">%d</text>`+"\n", x(i), top+height+20, l.clients)
	}
	fmt.Fprintf(svg, `<text x="%g" y="%d" text-anchor="middle">concurrent requests</text>`+"\n", left+width/2, top+height+42)
	for _, line := range lines {
		var points []string
		for i, l := range loads {
			points = append(points, fmt.Sprintf("%.1f,%.1f", x(i), y(of(results[benchmark{l, line.target}]))))
		}
		fmt.Fprintf(svg, `<polyline points="%s" fill="none" stroke-width="2.5" %s/>`+"\n", strings.Join(points, " "), line.style)
	}
}

// ticks returns 1, 2, 5, 10, 20 and so on: from the last that is not above least to the first that is
// above most.
func ticks(least, most float64) (all []float64) {
	for power := math.Floor(math.Log10(least)); ; power++ {
		for _, digit := range []float64{1, 2, 5} {
			tick := digit * math.Pow(10, power)
			if tick <= least {
				all = all[:0]
			}
			if all = append(all, tick); tick > most {
				return all
			}
		}
	}
}
