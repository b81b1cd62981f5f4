package soak

import (
	"fmt"
	"math"
	"slices"
)

// Gauge holds the measurements of one quantity.
type Gauge struct {
	Name, Unit string
	// Growth is harmless up to Noise, in the unit, plus the fraction Share of the first level.
	Noise, Share float64
	// Lines has the points of each node or app, in the order of their times.
	Lines map[string][]Point
}

// Point is a measurement. Its time is in days since the start.
type Point struct{ Day, Value float64 }

// Add appends a point to a line.
func (g *Gauge) Add(line string, p Point) {
	if g.Lines == nil {
		g.Lines = map[string][]Point{}
	}
	g.Lines[line] = append(g.Lines[line], p)
}

// Levels returns a level for each third of the time between two days. A level is the mean of the
// daily lows, summed over the lines. A leak raises the lows. Peaks don't, and neither do caches
// that each deploy empties.
func (g *Gauge) Levels(from, to float64) (levels [3]float64, _ error) {
	if len(g.Lines) == 0 {
		return levels, fmt.Errorf("%s was never measured", g.Name)
	}
	daysInThird := max(1, int(math.Round((to-from)/3)))
	for name, points := range g.Lines {
		days := make([][]float64, 3*daysInThird)
		for _, p := range points {
			if p.Day >= from && p.Day < to {
				n := min(len(days)-1, int(float64(len(days))*(p.Day-from)/(to-from)))
				days[n] = append(days[n], p.Value)
			}
		}
		for n, values := range days {
			if len(values) == 0 {
				return levels, fmt.Errorf("%s of %s was not measured for a day", g.Name, name)
			}
			levels[n/daysInThird] += slices.Min(values) / float64(daysInThird)
		}
	}
	return levels, nil
}

// KeepsGrowing reports whether the levels rise by more than is harmless, and are still rising at
// the end. A cache that has filled up is no leak.
func (g *Gauge) KeepsGrowing(levels [3]float64) bool {
	harmless := g.Noise + g.Share*levels[0]
	return levels[2]-levels[0] > harmless && levels[2]-levels[1] > harmless/3
}

// Peak returns the greatest value, and its line.
func (g *Gauge) Peak() (peak Point, line string) {
	for name, points := range g.Lines {
		for _, p := range points {
			if p.Value > peak.Value {
				peak, line = p, name
			}
		}
	}
	return peak, line
}
