package objects

import (
	"context"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
)

// leader is a node that leads, and whose objects store nothing.
type leader struct {
	Cluster
	Storage
}

func (leader) Leader() (string, bool)                                { return "n", true }
func (l leader) OpenObject(context.Context, string) (Storage, error) { return l, nil }
func (leader) Name(_ context.Context, n *string) (*string, error)    { return n, nil }
func (leader) Gate(bool) func(context.Context) error                 { return context.Cause }
func (leader) Outdated() bool                                        { return false }
func (leader) Close(error)                                           {}

func TestAlarmIsReportedWhenItsRetriesAreUsedUp(t *testing.T) {
	class := fact.Class{App: "chat", Name: "Room"}
	database, _ := class.Database(class.UniqueID())
	for _, c := range []struct {
		reply              string
		retries            int
		reported, repeated bool
	}{
		{"", lastRetry, false, false}, {"failed", 0, false, true}, {givenUp, lastRetry, true, false},
		{"crash", 0, false, true}, {"crash", lastRetry, true, true},
	} {
		h, reported := NewHost("n", leader{}, nil, func() bool { return false }), false
		p := &Program{Classes: map[string]fact.Class{class.Prefix(): class}, Remark: t.Logf}
		p.AlarmFailed = func(string) { reported = true }
		p.Run = func(_ context.Context, g *Guest) error {
			e := g.Next()
			if c.reply == "crash" {
				return errors.New("out of memory")
			}
			g.Reply(e.Number, Message{Value: c.reply})
			return nil
		}
		h.lead(true)
		h.Offer(p)
		if err := h.ring(database, c.retries); reported != c.reported || (err != nil) != c.repeated {
			t.Errorf("%+v: reported is %t, and the error %v", c, reported, err)
		}
		h.Withdraw(p)
	}
}
