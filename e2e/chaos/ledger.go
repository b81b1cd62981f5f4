package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Problems with the replicated databases.
const (
	LostTransfer     = "an acknowledged transfer is lost"
	RepeatedTransfer = "a transfer was carried out twice"
	PhantomTransfer  = "a transfer that failed was carried out"
	WrongBalances    = "the balances don't follow from the transfers"
	Stale            = "an order has missed an earlier commit"
	Rejected         = "the database has rejected a valid statement"
	BankClosed       = "the database doesn't work after the faults"
	BadCopies        = "the copies of the database differ or are damaged"
)

// The bank has this many accounts, numbered from 1, which all begin with the same balance.
const accounts, opening = 100, 1000

// The kinds of orders. testdata/teller.c carries them out.
const (
	single    = "single"    // a transfer in one statement
	immediate = "immediate" // a transfer in a transaction that waits for its turn
	deferred  = "deferred"  // a transfer in a transaction that reads first, and may conflict
	abandoned = "abandoned" // a transfer that the guest rolls back
	read      = "read"      // all balances in one statement
	snapshot  = "snapshot"  // all balances in two statements of a transaction
)

// Transfer moves money from one account to another.
type Transfer struct {
	ID     int64 `json:"id"`
	From   int64 `json:"from,omitempty"`
	To     int64 `json:"to,omitempty"`
	Amount int64 `json:"amount,omitempty"`
}

// Order is a transfer or a read of the balances, with its outcome.
type Order struct {
	Transfer

	Kind string `json:"kind"`
	Via  string `json:"via"`
	// Request identifies the HTTP request. Its orders ran one after the other, by their ids.
	Request int64     `json:"request"`
	Sent    time.Time `json:"sent"`
	Ended   time.Time `json:"ended"`

	Phase  string `json:"phase"` // Failed means that nothing was committed
	Status int    `json:"status,omitempty"`
	Error  string `json:"error,omitempty"`
	// Position is that of the transfer in the ledger, from 1. For a read, it is that of the last one.
	Position int64 `json:"position,omitempty"`
	// For a read: the sum of the balances, and that of each times its account's number.
	Sum      int64 `json:"sum,omitempty"`
	Checksum int64 `json:"checksum,omitempty"`
}

func (o Order) reads() bool { return o.Kind == read || o.Kind == snapshot }

// String returns the order as part of a report.
func (o Order) String() string {
	const clock = "15:04:05.000"
	return fmt.Sprintf("%s %d through %s from %s to %s (%s at position %d%s)",
		o.Kind, o.ID, o.Via, o.Sent.Format(clock), o.Ended.Format(clock), o.Phase, o.Position, o.Error)
}

// Books is the content of the bank's database.
type Books struct {
	Ledger   []Transfer // in the order of their commits
	Balances []int64    // by account, from the first
}

// CheckBooks returns the violations in the orders of a whole storm, given the books after them. The
// ledger is the one order in which everything must appear to have happened.
func CheckBooks(orders []Order, books Books) (found []Violation) {
	violated := func(problem string, o Order, format string, args ...any) {
		found = append(found, Violation{Problem: problem, Instance: fmt.Sprint(o.ID), Details: fmt.Sprintf(format, args...)})
	}
	checksums, balances := replay(books.Ledger)
	if !slices.Equal(balances, books.Balances) {
		violated(WrongBalances, Order{}, "the accounts have %v, and the ledger gives %v", books.Balances, balances)
	}
	positions := map[Transfer][]int64{}
	for n, t := range books.Ledger {
		positions[t] = append(positions[t], int64(n+1))
	}
	for _, o := range orders {
		at := positions[o.Transfer]
		delete(positions, o.Transfer)
		switch {
		case o.Status == invalidRequest:
			violated(Rejected, o, "%s", o)
		case len(at) > 1:
			violated(RepeatedTransfer, o, "%s is at the positions %v", o, at)
		case o.Phase == Failed && len(at) > 0:
			violated(PhantomTransfer, o, "%s is at position %d", o, at[0])
		case o.Phase != OK:
		case !o.reads() && !slices.Contains(at, o.Position):
			violated(LostTransfer, o, "%s is at the positions %v", o, at)
		case !o.reads():
		case o.Sum != accounts*opening || o.Position >= int64(len(checksums)) || o.Checksum != checksums[o.Position]:
			violated(WrongBalances, o, "%s has seen the sum %d and the checksum %d, which the ledger never had there",
				o, o.Sum, o.Checksum)
		}
	}
	for t, at := range positions {
		violated(PhantomTransfer, Order{Transfer: t}, "nobody has ordered %+v at the positions %v", t, at)
	}
	for _, pair := range stale(orders) {
		violated(Stale, pair[1], "%s came after %s", pair[1], pair[0])
	}
	return found
}

// replay returns the checksum of the balances at each position of a ledger, and the last balances.
func replay(ledger []Transfer) (checksums, balances []int64) {
	balances = slices.Repeat([]int64{opening}, accounts)
	checksums = []int64{opening * accounts * (accounts + 1) / 2}
	for n, t := range ledger {
		balances[t.From-1] -= t.Amount
		balances[t.To-1] += t.Amount
		checksums = append(checksums, checksums[n]+(t.To-t.From)*t.Amount)
	}
	return checksums, balances
}

// stale returns pairs of successful orders in which the second began after the first had ended, but
// has an earlier place in the ledger.
func stale(orders []Order) (pairs [][2]Order) {
	done := slices.DeleteFunc(slices.Clone(orders), func(o Order) bool { return o.Phase != OK })
	ended := slices.SortedFunc(slices.Values(done), func(a, b Order) int { return a.Ended.Compare(b.Ended) })
	slices.SortFunc(done, func(a, b Order) int { return cmp.Or(a.Sent.Compare(b.Sent), cmp.Compare(a.ID, b.ID)) })
	var newest Order              // of those that have ended
	previous := map[int64]Order{} // by request
	for _, o := range done {
		for ; len(ended) > 0 && ended[0].Ended.Before(o.Sent); ended = ended[1:] {
			if ended[0].Position > newest.Position {
				newest = ended[0]
			}
		}
		known := newest
		if p := previous[o.Request]; p.Position > known.Position {
			known = p
		}
		if o.Position < known.Position || o.Position == known.Position && !o.reads() {
			pairs = append(pairs, [2]Order{known, o})
		}
		previous[o.Request] = o
	}
	return pairs
}
