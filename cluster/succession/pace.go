package succession

import (
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// LookEvery is how often a leader ranks the voters.
const LookEvery = time.Second

const (
	// linkLooks is how many looks in a row must find a voter with better links. That voter may be
	// about to report the same fault. A score has waited for that already.
	linkLooks = 3
	// farLooks is the same for a nearer voter. Just after an election, gossip may not know yet that
	// the last leader is dead, and the new one may not know that an operator has chosen it.
	farLooks = 15
)

// rest is the delay between transfers, each of which holds up writes. A node that closes its port
// to whoever leads must not keep the leadership moving.
var rest = retry.Backoff{First: 3 * time.Second, Most: time.Hour}

// Pace holds the recent transfers of one group by one node. A leader with a flaw never waits, and a
// leader that is only far waits the longest delay. The zero value is ready to use.
type Pace struct {
	why       Reason    // the result of the last look
	looks     int       // in a row with that result
	transfers int       // that have followed each other
	last      time.Time // when the last one ended
}

// Look takes the result of a look, and reports whether the leader should hand over now.
func (p *Pace) Look(why Reason, now time.Time) bool {
	if why != p.why {
		p.why, p.looks = why, 0
	}
	p.looks++
	switch why {
	case Stays:
		return false
	case Far:
		return p.looks >= farLooks && now.Sub(p.last) >= rest.Most
	case Flawed:
		return true
	default:
		return (why == SlowLink || p.looks >= linkLooks) && now.Sub(p.last) >= rest.Delay(p.transfers-1)
	}
}

// Tried records a transfer. One that has failed counts, too, since it has held up writes.
func (p *Pace) Tried(why Reason, now time.Time) {
	if why == Flawed {
		return
	}
	if now.Sub(p.last) > rest.Delay(p.transfers-1)+rest.Most {
		p.transfers = 0
	}
	p.transfers, p.last = p.transfers+1, now
}
