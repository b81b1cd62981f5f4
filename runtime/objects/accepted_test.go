package objects

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

func TestSocketEndsInsteadOfSkippingAFrame(t *testing.T) {
	large := outgoing{Frame: Frame{websocket.OpBinary, make([]byte, mostUnsent)}}
	for want, frames := range map[websocket.Code][]outgoing{
		websocket.TryAgainLater: {large, large, large},
		websocket.Restart:       {{gate: func(context.Context) error { return errMoved }}, large},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Accepted{object: &object{}}
			for _, f := range frames {
				s.enqueue(f)
			}
			var got []Frame
			s.Listen(func(f Frame) { got = append(got, f) })
			if synctest.Wait(); len(got) != 1 || websocket.ParseClosing(got[0].Data).Code != want || s.unsent != 0 {
				t.Errorf("got %d frames, and %d bytes count; want only the code %d", len(got), s.unsent, want)
			}
		})
	}
}
