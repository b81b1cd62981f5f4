package soak

import (
	"fmt"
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

// Levels returns a level for each third of the time between two days. A level is the sum of the
// lines' lower quartiles, so it ignores peaks, and work that moves to another node.
func (g *Gauge) Levels(from, to float64) (levels [3]float64, _ error) {
	if len(g.Lines) == 0 {
		return levels, fmt.Errorf("%s was never measured", g.Name)
	}
	for name, points := range g.Lines {
		var thirds [3][]float64
		for _, p := range points {
			if p.Day >= from && p.Day < to {
				n := min(2, int(3*(p.Day-from)/(to-from)))
				thirds[n] = append(thirds[n], p.Value)
			}
		}
		for n, values := range thirds {
			if len(values) == 0 {
				return levels, fmt.Errorf("%s of %s was not measured for a third of the time", g.Name, name)
			}
			slices.Sort(values)
			levels[n] += values[len(values)/4]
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
