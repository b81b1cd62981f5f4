package soak

import (
	"bytes"
	"fmt"
	"html"
	"maps"
	"slices"
)

// The sizes of a chart, in pixels.
const chartWidth, chartHeight, margin = 900, 130, 60

var colors = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7"}

// Plot returns an SVG image with a chart for each gauge. The days from judgedFrom on are shaded.
func Plot(gauges []*Gauge, judgedFrom, days float64) []byte {
	var svg bytes.Buffer
	x := func(day float64) float64 { return chartWidth * day / days }
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">
<rect width="100%%" height="100%%" fill="white"/>`, chartWidth+2*margin, len(gauges)*(chartHeight+margin))
	for n, g := range gauges {
		peak, _ := g.Peak()
		top := max(1, peak.Value)
		fmt.Fprintf(&svg, `<g transform="translate(%d %d)"><text y="-8" font-weight="bold">%s</text>`,
			margin, n*(chartHeight+margin)+margin/2, html.EscapeString(g.Name+" ("+g.Unit+")"))
		fmt.Fprintf(&svg, `<rect x="%.0f" width="%.0f" height="%d" fill="#f2f2f2"/>`,
			x(judgedFrom), x(max(0, days-judgedFrom)), chartHeight)
		for _, share := range []float64{0, 0.5, 1} {
			fmt.Fprintf(&svg, `<path d="M0 %.0fh%d" stroke="#bbb"/><text x="-6" y="%.0[1]f" text-anchor="end">%.0[3]f</text>`,
				chartHeight*(1-share), chartWidth, top*share)
		}
		for day := 0.0; day <= days; day += 5 {
			fmt.Fprintf(&svg, `<text x="%.0f" y="%d" text-anchor="middle">day %.0f</text>`, x(day), chartHeight+16, day)
		}
		for k, name := range slices.Sorted(maps.Keys(g.Lines)) {
			fmt.Fprintf(&svg, `<text x="%d" y="-8" fill=%q>%s</text><polyline fill="none" stroke=%[2]q points="`,
				chartWidth/2+k*margin, colors[k%len(colors)], html.EscapeString(name))
			for _, p := range g.Lines[name] {
				fmt.Fprintf(&svg, "%.1f,%.1f ", x(p.Day), chartHeight*(1-p.Value/top))
			}
			svg.WriteString("\"/>\n")
		}
		svg.WriteString("</g>\n")
	}
	svg.WriteString("</svg>\n")
	return svg.Bytes()
}
