package soak

import (
	"encoding/xml"
	"math"
	"strings"
	"testing"
)

func gaugeOf(lines ...func(day float64) float64) *Gauge {
	g := &Gauge{Name: "memory", Unit: "MiB", Noise: 5, Share: 0.05}
	for n, value := range lines {
		for day := 0.0; day < 30; day += 0.125 {
			g.Add(string(rune('a'+n)), Point{day, value(day)})
		}
	}
	return g
}

func TestOnlyLastingGrowthCounts(t *testing.T) {
	flat := func(float64) float64 { return 100 }
	for name, c := range map[string]struct {
		gauge *Gauge
		grows bool
	}{
		"a leak on one node":   {gaugeOf(flat, func(day float64) float64 { return 100 + 2*day }), true},
		"a leak under waves":   {gaugeOf(func(day float64) float64 { return 2*day + 200*math.Mod(day, 1) }), true},
		"a late leak":          {gaugeOf(func(day float64) float64 { return max(100, 10*(day-14)) }), true},
		"waves":                {gaugeOf(func(day float64) float64 { return 200 * math.Mod(day, 1) }), false},
		"a cache that is full": {gaugeOf(func(day float64) float64 { return 20 * min(day, 19) }), false},
		"a peak at the end":    {gaugeOf(func(day float64) float64 { return max(100, 900*(day-29)) }), false},
		"a cache that fills earlier each day": {gaugeOf(func(day float64) float64 {
			return 100 + min(200, 20*day*math.Mod(day, 1))
		}), false},
		"work that moves": {gaugeOf(func(day float64) float64 { return 10 * day },
			func(day float64) float64 { return 300 - 10*day }), false},
	} {
		levels, err := c.gauge.Levels(12, 30)
		if got := c.gauge.KeepsGrowing(levels); err != nil || got != c.grows {
			t.Errorf("%s: the levels %v keep growing: %t, %v", name, levels, got, err)
		}
	}
}

func TestMissingMeasurementsAreAnError(t *testing.T) {
	for _, g := range []*Gauge{gaugeOf(), gaugeOf(math.Sqrt)} {
		if levels, err := g.Levels(0, 60); err == nil {
			t.Errorf("got the levels %v", levels)
		}
	}
}

func TestPlotScalesEachLineToItsChart(t *testing.T) {
	g := &Gauge{Name: "a < b", Lines: map[string][]Point{"n1": {{0, 0}, {15, 8}, {30, 4}}}}
	var image struct {
		Texts []string `xml:"g>text"`
		Line  struct {
			Points string `xml:"points,attr"`
		} `xml:"g>polyline"`
	}
	if err := xml.Unmarshal(Plot([]*Gauge{g}, 12, 30), &image); err != nil {
		t.Fatal(err)
	}
	texts := strings.Join(image.Texts, "|")
	if image.Line.Points != "0.0,130.0 450.0,0.0 900.0,65.0 " || !strings.HasPrefix(texts, "a < b ()|0|4|8|") {
		t.Errorf("the image has %+v", image)
	}
}
