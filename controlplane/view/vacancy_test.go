package view

import (
	"testing"
)

func TestExplanationOfAMissingLeaderSaysHowManyVotersMustReturn(t *testing.T) {
	const otherwise = ", without deleting any data. Only if that is impossible, create a new quorum: " +
		"`wasmatrix operator recover` on here previews it. " + fewerVoters
	for _, test := range []struct {
		voters         int
		silent         []string
		reason, advice string
	}{
		{1, []string{"a"}, "1 of 1 voters can't be reached (a)", "start a again" + otherwise},
		{3, []string{"a", "b"}, "2 of 3 voters can't be reached (a, b)", "start 1 of them again" + otherwise},
		{4, []string{"a", "b"}, "2 of 4 voters can't be reached (a, b)", "start 1 of them again" + otherwise},
		{5, []string{"a", "b", "c", "d"}, "4 of 5 voters can't be reached (a, b, c, d)", "start 2 of them again" + otherwise},
		{3, []string{"a"}, "the voters have not agreed on one",
			"if that lasts, run `wasmatrix operator raft ls` on each voter to see which others it can reach"},
	} {
		if reason, advice := ExplainVacancy(test.voters, test.silent, "here"); reason != test.reason || advice != test.advice {
			t.Errorf("%d voters without %v: %q, %q", test.voters, test.silent, reason, advice)
		}
	}
}
