package agent

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

func TestProcessIsStuckIfRequestsWaitAndNoneIsAnswered(t *testing.T) {
	const never, s = time.Hour, time.Second
	type visit struct {
		path            string
		answers, leaves time.Duration // when the response begins, and when the client leaves
	}
	for name, c := range map[string]struct {
		visits []visit // every five seconds
		stuck  bool
	}{
		"timeouts":                {[]visit{{"/a", never, never}}, true},
		"impatient monitor":       {[]visit{{"/", never, 2 * s}}, true},
		"impatient visitors":      {[]visit{{"/a", never, 2 * s}, {"/b", never, 2 * s}}, true},
		"only its check passes":   {[]visit{{"/a", never, never}, {"/check", 0, s}}, true},
		"one path hangs":          {[]visit{{"/a", never, never}, {"/b", 0, s}}, false},
		"long polls":              {[]visit{{"/", 29 * s, 30 * s}}, false},
		"polls that clients end":  {[]visit{{"/poll", never, 20 * s}}, false},
		"streams":                 {[]visit{{"/", 0, never}}, false},
		"streams beside timeouts": {[]visit{{"/", 0, never}, {"/a", never, never}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &requests{
				out: newOutput(&outputLimits{bytes: 1}), process: &live.Guest{}, limit: 30 * s, open: true, active: map[*exchange]struct{}{},
			}
			serve := func(v visit) {
				ctx, cancel := context.WithTimeout(t.Context(), v.leaves)
				defer cancel()
				var w http.ResponseWriter = httptest.NewRecorder()
				if v.path == "/check" {
					w = &statusOnly{header: http.Header{}}
				}
				x := r.begin(w, httptest.NewRequestWithContext(ctx, http.MethodGet, v.path, nil))
				defer r.end(x)
				x.request.Pattern = "/"
				r.start(x)
				context.AfterFunc(ctx, func() { // as package live does; this time doesn't count
					x.Outlast(func() bool { return retry.Pause(x.ctx, 2*s) })
				})
				select {
				case <-time.After(v.answers):
					x.WriteHeader(http.StatusOK)
				case <-x.ctx.Done():
				}
				<-x.ctx.Done()
			}
			var visitors sync.WaitGroup
			defer visitors.Wait()
			for began := time.Now(); time.Since(began) < 2*time.Minute; time.Sleep(5 * s) {
				at, stuck := time.Since(began), r.isStuck()
				if stuck && (!c.stuck || at < 30*s) || !stuck && c.stuck && at > 40*s {
					t.Fatalf("%s: after %s, stuck is %t", name, at, stuck)
				}
				for _, v := range c.visits {
					visitors.Go(func() { serve(v) })
				}
			}
			serve(visit{"/", 0, s})
			if r.isStuck() {
				t.Errorf("%s: it is stuck after a response", name)
			}
		})
	}
}
