package appfile

import (
	"strings"
	"testing"
)

func TestRequirementsFollowTheRulesOfCargo(t *testing.T) {
	tags := strings.Fields("latest v9.0.0 9 0.0.3 0.0.4 0.2.3 0.2.10 0.3.0 " +
		"1.2.0 1.2.3 1.10.0 1.11.0-rc.1 2.0.0-rc.1 2.0.0-rc.2 3.0.0_b")
	for text, want := range map[string]string{
		"1.2.0": "1.10.0", "1.2": "1.10.0", "1": "1.10.0", "^1.2.3": "1.10.0", "1.11": "",
		"0.2.3": "0.2.10", "0.2": "0.2.10", "0.0.3": "0.0.3", "0.0": "0.0.4", "0": "0.3.0",
		"~1.2.0": "1.2.3", "~1.2": "1.2.3", "~1": "1.10.0", "~0.0.0": "0.0.4",
		"*": "3.0.0_b", "1.*": "1.10.0", "1.2.*": "1.2.3", "1.x.x": "1.10.0", "0.*": "0.3.0",
		"= 1.2.0": "1.2.0", "=1.2": "1.2.3", "=1": "1.10.0", "<=1.2": "1.2.3", "<1.2": "0.3.0",
		">1.2, <1.10": "", ">=1.2, <1.5": "1.2.3",
		"2.0.0-rc.1": "2.0.0-rc.2", "1.2.0-rc.1": "1.10.0", "2": "", "3.0.0+a": "3.0.0_b",
	} {
		r, err := ParseRequirement(text)
		if err != nil {
			t.Error(err)
		} else if got := r.Newest(tags); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"latest", "v1.2.0", "1 || 2", "1.0.0 - 2.0.0", ">=1 <2", "1.2,", "!=1.2.0", "1.2-rc"} {
		if _, err := ParseRequirement(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
