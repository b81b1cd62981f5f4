package web

import (
	"testing"
	"time"
)

func TestTypedTimeIsInTheChosenZoneUnlessItNamesOne(t *testing.T) {
	for text, want := range map[string]string{
		"2026-03-28 12:00": "11:00:00", "2026-03-29 12:00": "10:00:00", "2026-03-29": "23:00:00",
		"2026-03-29 12:00 UTC": "12:00:00", "2026-03-29T12:00:01.5Z": "12:00:01", "2026-03-29 12:00:00 -03:30": "15:30:00",
	} {
		if got, err := parseTime(text, "Europe/Berlin", noon); err != nil || got.UTC().Format(time.TimeOnly) != want {
			t.Errorf("%s: got %v and %v, want %s in UTC", text, got, err, want)
		}
	}
}
