package moment

import (
	"testing"
	"time"
)

func TestMomentsAreUnderstoodAsPeopleWriteThem(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 4, 12, 30, 0, 0, berlin)
	at := func(day, hour, minute, second int) time.Time {
		return time.Date(2026, 3, day, hour, minute, second, 0, berlin)
	}
	for text, want := range map[string]time.Time{
		"10m": at(4, 12, 20, 0), " 10 M\n": at(4, 12, 20, 0), `"10m"`: at(4, 12, 20, 0), "10m ago": at(4, 12, 20, 0),
		"1h30m": at(4, 11, 0, 0), "1d": at(3, 12, 30, 0), "1d2h": at(3, 10, 30, 0), "0": now, "0s": now,
		"10 minutes ago": at(4, 12, 20, 0), "1 hour 30 min": at(4, 11, 0, 0), "1 Day ago": at(3, 12, 30, 0),
		"60 secs":   at(4, 12, 29, 0),
		"11:00 UTC": at(4, 12, 0, 0), "2026-03-02 10:15:20 utc": at(2, 11, 15, 20), "2026-03-02T10:15Z": at(2, 11, 15, 0),
		"12:00": at(4, 12, 0, 0), "12:00:30": at(4, 12, 0, 30),
		"23:15":                         at(3, 23, 15, 0),
		"2026-03-02":                    at(2, 0, 0, 0),
		"2026-03-02 10:15":              at(2, 10, 15, 0),
		"2026-03-02T10:15:20":           at(2, 10, 15, 20),
		"2026-03-02T10:15:20Z":          at(2, 11, 15, 20),
		"2026-03-02t10:15:20z":          at(2, 11, 15, 20),
		"2026-03-02T10:15:20.000+01:00": at(2, 10, 15, 20),
		"2026-03-02 10:15:20.000 +0000": at(2, 11, 15, 20), // as we print it
		"1772442920":                    at(2, 10, 15, 20),
	} {
		if got, err := Parse(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q is %s, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "10", "-5m", "yesterday", "2026-13-01", "25:00", "NaN", "Inf", "99999d", "d", "1 month", "UTC",
	} {
		if got, err := Parse(text, now); err == nil {
			t.Errorf("%q is taken for %s", text, got)
		}
	}
}
