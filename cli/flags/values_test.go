package flags

import (
	"testing"
	"time"
)

func TestValuesHaveTheFormsThatPeopleKnow(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"10s": 10 * time.Second, "10": 10 * time.Second, "0": 0, "1.5": 1500 * time.Millisecond, "1h30m": 90 * time.Minute,
		"1d": 24 * time.Hour, "1d12h": 36 * time.Hour, "0.5d": 12 * time.Hour, "2w": 14 * 24 * time.Hour, "-1d": -24 * time.Hour,
		"10 S": 10 * time.Second, "'30s'": 30 * time.Second, "\ufeff5m\n": 5 * time.Minute,
	} {
		d := Duration(0)
		if err := d.Set(text); err != nil || d.value != want {
			t.Errorf("%q is %s, %v; want %s", text, d, err, want)
		}
	}
	for text, want := range map[string]uint64{
		"500": 500, "0.5": 500, ".25": 250, "1.0": 1000, "2.5": 2500, "500m": 500, "0": 0, "0.0": 0, `"100"`: 100,
	} {
		n := Millicores()
		if err := n.Set(text); err != nil || n.value != want {
			t.Errorf("%q are %d millicores, %v; want %d", text, n.value, err, want)
		}
	}
	for text, want := range map[string]uint64{"5e9": 5_000_000_000, "5_000": 5000, "7\n": 7, "0x10": 16, "0": 0} {
		n := Natural()
		if err := n.Set(text); err != nil || n.value != want {
			t.Errorf("%q is %d, %v; want %d", text, n.value, err, want)
		}
	}
	for _, text := range []string{"", "soon", "1x", "d", "1.2.3d", "1e3", "inf", "99999999w"} {
		if d, err := parseDuration(text); err == nil {
			t.Errorf("%q is the duration %s", text, d)
		}
	}
	for _, text := range []string{"", "half", "0.0001", "-0.5", "0,5", "1e300", "inf.", "0100", "50%"} {
		if n := Millicores(); n.Set(text) == nil {
			t.Errorf("%q are %d millicores", text, n.value)
		}
	}
	for _, text := range []string{"e9", "5e99", "5e-1", "-1", "1.5e3", "3.0"} {
		if n := Natural(); n.Set(text) == nil {
			t.Errorf("%q is %d", text, n.value)
		}
	}
}
