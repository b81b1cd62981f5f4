package web

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
)

const (
	// chartWide and chartHigh are the size of a chart's viewBox in frame units; CSS scales it.
	chartWide, chartHigh = 300.0, 60.0
	// minSlots and maxSlots bound the number of samples that a chart has space for.
	minSlots, maxSlots = 24, 720
)

// chart is a line chart of the last minutes.
type chart struct {
	Title  string
	Lines  []chartLine
	Area   string // SVG path of the filled area below the first line
	Points string // the values as JSON, for the script to read out
	Label  string // text alternative for screen readers
	Top    string // label of the upper end of the value axis, which begins at 0
	Since  string // label of the left end of the time axis
	Marks  []mark
}

// mark is the place of a release on the time axis.
type mark struct {
	X       string
	Release uint32
}

// marks returns those of the releases that began within the time of a chart.
func (t grid) marks(began map[uint32]time.Time) (all []mark) {
	for _, number := range slices.Sorted(maps.Keys(began)) {
		if slot := float64(began[number].Sub(t.from)) / float64(t.step); slot >= 0 {
			all = append(all, mark{brief(chartWide * min(1, slot/float64(t.slots-1))), number})
		}
	}
	return all
}

// chartLine is one line of a chart.
type chartLine struct {
	Name   string
	Look   string    // CSS class: "", "second" or "alarm"
	Path   string    // SVG path
	Now    string    // newest value with its unit
	values []float64 // NaN where there is no sample
}

// latency draws the latency of some calls, in the unit that suits it.
func (t grid) latency(title string, of func(api.Sample) api.CallRates) chart {
	unit, scale := " ms", 1e3
	if most := t.most(func(s api.Sample) float64 { return value(of(s).LatencyP99Seconds) }); most < 1e-3 {
		unit, scale = " µs", 1e6
	} else if most >= 1 {
		unit, scale = " s", 1
	}
	scaled := func(v *float64) float64 {
		if v == nil {
			return math.NaN()
		}
		return *v * scale
	}
	return t.draw(title, unit, false,
		line("p50", "", func(s api.Sample) float64 { return scaled(of(s).LatencyP50Seconds) }),
		line("p99", "second", func(s api.Sample) float64 { return scaled(of(s).LatencyP99Seconds) }))
}

func value(v *float64) float64 {
	if v == nil {
		return 0
	}
	return *v
}

// wanted describes a line to draw.
type wanted struct {
	name, look string
	of         func(api.Sample) float64
}

func line(name, look string, of func(api.Sample) float64) wanted {
	return wanted{name, look, of}
}

// grid holds samples by time slot, so that a missing sample leaves a gap in the line.
type grid struct {
	from    time.Time // of the first slot
	step    time.Duration
	slots   int
	samples map[int]api.Sample
}

func gridOf(past api.History) grid {
	step := time.Duration(past.PeriodSeconds * float64(time.Second))
	if len(past.Samples) == 0 || step <= 0 {
		return grid{}
	}
	first, last := past.Samples[0].Time, past.Samples[len(past.Samples)-1].Time
	if first == nil || last == nil {
		return grid{}
	}
	window := time.Duration(past.WindowSeconds * float64(time.Second))
	// The axis of a young cluster is shorter, and grows until it spans the whole window.
	known := int(last.Sub(*first)/step) + 1
	t := grid{step: step, slots: min(max(known, minSlots), int(window/step), maxSlots), samples: map[int]api.Sample{}}
	t.from = last.Add(-time.Duration(t.slots-1) * step)
	for _, s := range past.Samples {
		if s.Time == nil {
			continue
		}
		if at := int(math.Round(float64(s.Time.Sub(t.from)) / float64(step))); at >= 0 && at < t.slots {
			t.samples[at] = s
		}
	}
	return t
}

func (t grid) most(of func(api.Sample) float64) float64 {
	most := 0.0
	for _, s := range t.samples {
		if v := of(s); v > most {
			most = v
		}
	}
	return most
}

func (t grid) draw(title, unit string, area bool, lines ...wanted) chart {
	c := chart{Title: title, Since: age(time.Duration(t.slots)*t.step) + " ago"}
	top := 0.0
	for _, l := range lines {
		top = max(top, t.most(l.of))
	}
	top = roundUp(top)
	c.Top = brief(top) + unit
	for _, l := range lines {
		one := chartLine{Name: l.name, Look: l.look, values: make([]float64, t.slots)}
		for at := range one.values {
			one.values[at] = math.NaN()
			if s, ok := t.samples[at]; ok {
				one.values[at] = l.of(s)
			}
		}
		one.Path, one.Now = path(one.values, top), "–"
		if newest, _, _ := span3(one.values); !math.IsNaN(newest) {
			one.Now = brief(newest) + unit
		}
		c.Lines = append(c.Lines, one)
	}
	if area {
		c.Area = below(c.Lines[0].values, top)
	}
	c.Points = t.points(c.Lines, unit)
	var whole []string
	for _, l := range c.Lines {
		newest, least, most := span3(l.values)
		if !math.IsNaN(newest) {
			whole = append(whole, fmt.Sprintf("%s now %s, min %s%s, max %s%s", l.Name, l.Now, brief(least), unit, brief(most), unit))
		}
	}
	c.Label = title + ", last " + age(time.Duration(t.slots)*t.step) + ": " + strings.Join(whole, "; ")
	if len(whole) == 0 {
		c.Label = title + ": no data"
	}
	return c
}

// roundUp returns the end of an axis for values up to most: 1, 2 or 5 times a power of ten.
func roundUp(most float64) float64 {
	if most <= 0 {
		return 1
	}
	power := math.Pow(10, math.Floor(math.Log10(max(most, 0.001))))
	for _, factor := range []float64{1, 2, 5} {
		if most <= factor*power {
			return factor * power
		}
	}
	return 10 * power
}

// points returns the chart's values as JSON, for the script to show them at the pointer.
func (t grid) points(lines []chartLine, unit string) string {
	type series struct {
		Name   string    `json:"name"`
		Now    string    `json:"now"`
		Values []*brief3 `json:"values"`
	}
	shape := struct {
		From   time.Time `json:"from"`
		Step   float64   `json:"step"`
		Unit   string    `json:"unit"`
		Series []series  `json:"series"`
	}{t.from, t.step.Seconds(), unit, nil}
	for _, l := range lines {
		one := series{Name: l.Name, Now: l.Now}
		for _, v := range l.values {
			if math.IsNaN(v) {
				one.Values = append(one.Values, nil)
				continue
			}
			b := brief3(v)
			one.Values = append(one.Values, &b)
		}
		shape.Series = append(shape.Series, one)
	}
	out, err := json.Marshal(shape)
	if err != nil {
		return `{"series":[{"values":[]}]}`
	}
	return string(out)
}

// brief3 is a number that is encoded with about three digits.
type brief3 float64

// MarshalJSON implements [json.Marshaler].
func (b brief3) MarshalJSON() ([]byte, error) { return []byte(brief(float64(b))), nil }

// brief formats a number with about three digits and without an exponent.
func brief(v float64) string {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return "0"
	case v == math.Trunc(v) || math.Abs(v) >= 100:
		return strconv.FormatFloat(math.Round(v), 'f', 0, 64)
	case math.Abs(v) >= 10:
		return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0")
	case math.Abs(v) < 0.01:
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 0, 64), 64) // it is a number
		return strconv.FormatFloat(math.Round(rounded*1e5)/1e5, 'f', -1, 64)
	}
	return strings.TrimRight(strings.TrimRight(strconv.FormatFloat(v, 'f', 2, 64), "0"), ".")
}

// span3 returns the newest, lowest and highest known value, or NaN and infinities if there is none.
func span3(values []float64) (newest, least, most float64) {
	newest, least, most = math.NaN(), math.Inf(1), math.Inf(-1)
	for _, v := range values {
		if !math.IsNaN(v) {
			newest, least, most = v, min(least, v), max(most, v)
		}
	}
	return newest, least, most
}

func place(at, slots int, v, top float64) string {
	x := chartWide * float64(at) / float64(slots-1)
	y := chartHigh * (1 - v/top)
	return strconv.FormatFloat(x, 'f', 1, 64) + " " + strconv.FormatFloat(y, 'f', 1, 64)
}

// path returns the SVG path of a line, with gaps where samples are missing.
func path(values []float64, top float64) string {
	var d strings.Builder
	on := false
	for at, v := range values {
		if math.IsNaN(v) {
			on = false
			continue
		}
		if on {
			d.WriteByte('L')
			d.WriteString(place(at, len(values), v, top))
		} else {
			d.WriteByte('M')
			d.WriteString(place(at, len(values), v, top))
			d.WriteString("h.1") // makes a single point visible
		}
		on = true
	}
	return d.String()
}

// below returns the SVG path of the area below a line.
func below(values []float64, top float64) string {
	var d strings.Builder
	first := -1
	for at := 0; at <= len(values); at++ {
		known := at < len(values) && !math.IsNaN(values[at])
		switch {
		case known && first < 0:
			first = at
			d.WriteString("M" + place(at, len(values), 0, top) + "L" + place(at, len(values), values[at], top))
		case known:
			d.WriteString("L" + place(at, len(values), values[at], top))
		case first >= 0:
			d.WriteString("L" + place(at-1, len(values), 0, top) + "Z")
			first = -1
		}
	}
	return d.String()
}
