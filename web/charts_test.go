package web

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
)

// past returns a history with the given numbers of running instances, 5 s apart. A negative number
// is a missing sample.
func past(slots int, running ...int) api.History {
	h := api.History{PeriodSeconds: 5, WindowSeconds: 5 * float64(slots)}
	for n, count := range running {
		at := noon.Add(time.Duration(n) * 5 * time.Second)
		if count >= 0 {
			h.Samples = append(h.Samples, api.Sample{Time: &at, Instances: map[string]uint32{"running": uint32(count)}})
		}
	}
	return h
}

func TestChartHasAGapForMissingSamples(t *testing.T) {
	computing := past(4, 0, 4, -1, 2)
	all := charts(computing)
	if len(all) != 5 {
		t.Fatalf("%d charts", len(all))
	}
	running := all[0]
	if got := running.Lines[0].Path; strings.Count(got, "M") != 2 || !strings.HasPrefix(got, "M0.0 60.0") ||
		!strings.Contains(got, "L100.0 ") ||
		!strings.Contains(got, "M300.0 ") {
		t.Errorf("the path is %s", got)
	}
	if running.Lines[0].Now != "2" || !strings.Contains(running.Label, "running now 2, min 0, max 4") {
		t.Errorf("%q, %q", running.Lines[0].Now, running.Label)
	}
	var points struct {
		Series []struct {
			Name   string
			Values []*float64
		}
	}
	if err := json.Unmarshal([]byte(running.Points), &points); err != nil {
		t.Fatal(err)
	}
	if v := points.Series[0].Values; len(v) != 4 || *v[1] != 4 || v[2] != nil || *v[3] != 2 {
		t.Errorf("points are %s", running.Points)
	}
	for n := range computing.Samples {
		computing.Samples[n].GuestCPUUsedCores = 0.5
	}
	if cpu := charts(computing)[1]; cpu.Lines[0].Now != "0.5" {
		t.Errorf("CPU used by guests: %+v", cpu)
	}
	if latency := all[3]; latency.Lines[0].Now != "–" || latency.Lines[0].Path != "" {
		t.Errorf("latency without calls: %+v", latency)
	}
}

func TestChartAxisGrowsWithTheHistory(t *testing.T) {
	for samples, want := range map[int]string{2: "2m ago", 36: "3m ago", 100: "8m ago"} {
		if got := charts(past(100, make([]int, samples)...))[0]; got.Since != want || !strings.Contains(got.Lines[0].Path, "300.0 ") {
			t.Errorf("%d samples: the axis starts %s, want %s; path %s", samples, got.Since, want, got.Lines[0].Path)
		}
	}
	for name, h := range map[string]api.History{
		"nothing": {}, "no period": {Samples: past(4, 1).Samples},
		"no time": {PeriodSeconds: 5, WindowSeconds: 20, Samples: []api.Sample{{}}},
	} {
		if got := charts(h); got != nil {
			t.Errorf("of %s: %+v", name, got)
		}
	}
}

func TestNumbersAreBrief(t *testing.T) {
	for given, want := range map[float64]string{
		0: "0", 3: "3", 0.2: "0.2", 1.0 / 3: "0.33", 12.34: "12.3", 12.02: "12", 1234.5: "1235", 0.004: "0.004", 5e-324: "0",
	} {
		if got := brief(given); got != want {
			t.Errorf("%v is %q, want %q", given, got, want)
		}
	}
}
