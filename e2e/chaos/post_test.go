package chaos

import "testing"

func TestLostAndUndoneJobsAreFound(t *testing.T) {
	is := []string{"id"}
	for _, c := range []struct {
		how                string
		acknowledged       bool
		commits, delivered []string
		want               string
	}{
		{sentAlone, true, nil, []string{"id", "id"}, ""},
		{sentAlone, true, nil, nil, LostJob},
		{sentAlone, false, nil, nil, ""},
		{committed, false, is, is, ""},
		{committed, false, is, nil, LostJob},
		{committed, true, nil, nil, LostJob},
		{committed, false, nil, is, UndoneJob},
		{rolledBack, true, nil, nil, ""},
		{rolledBack, true, nil, is, UndoneJob},
	} {
		got := ""
		for _, v := range CheckLetters([]Letter{{"id", c.how, c.acknowledged}}, c.commits, c.delivered) {
			got += v.Problem
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
