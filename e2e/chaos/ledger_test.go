package chaos

import (
	"slices"
	"testing"
	"time"
)

func TestCheckBooksFindsEachProblem(t *testing.T) {
	a, b := Transfer{ID: 1, From: 1, To: 2, Amount: 10}, Transfer{ID: 2, From: 2, To: 9, Amount: 7}
	checksums, _ := replay([]Transfer{a, b})
	// An order lasts from its second to the next.
	at := func(second int64, o Order) Order {
		o.Request, o.Sent, o.Ended = second+o.ID*100, time.Unix(second, 0), time.Unix(second+1, 0)
		return o
	}
	moved := func(second int64, t Transfer, phase string, position int64) Order {
		return at(second, Order{Transfer: t, Kind: single, Phase: phase, Position: position})
	}
	saw := func(second, position int64) Order {
		return at(second, Order{
			Transfer: Transfer{ID: 3}, Kind: read, Phase: OK, Position: position, Sum: accounts * opening, Checksum: checksums[position],
		})
	}
	with := func(o Order, change func(*Order)) Order {
		change(&o)
		return o
	}
	first := moved(0, a, OK, 1)
	for name, test := range map[string]struct {
		orders []Order
		ledger []Transfer
		want   string
	}{
		"all is well":         {[]Order{first, saw(2, 1), moved(4, b, OK, 2), saw(6, 2)}, []Transfer{a, b}, ""},
		"a concurrent read":   {[]Order{first, saw(0, 0)}, []Transfer{a}, ""},
		"unknown outcomes":    {[]Order{moved(0, a, Unknown, 0), moved(0, b, Unknown, 0), saw(2, 0)}, []Transfer{a}, ""},
		"lost":                {[]Order{first}, nil, LostTransfer},
		"in another place":    {[]Order{first, moved(0, b, Unknown, 0)}, []Transfer{b, a}, LostTransfer},
		"repeated":            {[]Order{moved(0, a, Unknown, 0)}, []Transfer{a, a}, RepeatedTransfer},
		"failed":              {[]Order{moved(0, a, Failed, 0)}, []Transfer{a}, PhantomTransfer},
		"never ordered":       {nil, []Transfer{a}, PhantomTransfer},
		"a stale read":        {[]Order{first, saw(2, 0)}, []Transfer{a}, Stale},
		"a read goes back":    {[]Order{moved(0, a, Unknown, 0), saw(2, 1), saw(4, 0)}, []Transfer{a}, Stale},
		"transfers swapped":   {[]Order{moved(0, b, OK, 2), moved(2, a, OK, 1)}, []Transfer{a, b}, Stale},
		"own write missed":    {[]Order{first, with(saw(0, 0), func(o *Order) { o.Request = first.Request })}, []Transfer{a}, Stale},
		"a wrong sum":         {[]Order{with(saw(0, 0), func(o *Order) { o.Sum++ })}, nil, WrongBalances},
		"an uncommitted read": {[]Order{moved(0, a, Unknown, 0), saw(0, 1)}, nil, WrongBalances},
		"another history":     {[]Order{moved(0, b, Unknown, 0), saw(0, 1)}, []Transfer{b}, WrongBalances},
		"rejected":            {[]Order{with(moved(0, a, Failed, 0), func(o *Order) { o.Status = invalidRequest })}, nil, Rejected},
	} {
		_, balances := replay(test.ledger)
		var got []string
		for _, v := range CheckBooks(test.orders, Books{test.ledger, balances}) {
			got = append(got, v.Problem)
		}
		if test.want == "" && got != nil || test.want != "" && !slices.Equal(got, []string{test.want}) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
	_, untouched := replay(nil)
	if found := CheckBooks([]Order{first}, Books{[]Transfer{a}, untouched}); len(found) != 1 || found[0].Problem != WrongBalances {
		t.Errorf("half of a transfer: %v", found)
	}
}
