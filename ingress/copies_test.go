package ingress

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// threeCopies are a, b and c. Some are known to be busy, and others turn out to be.
type threeCopies struct {
	busy, slow string
	tried      []string
}

func (c *threeCopies) Serve(id string, w http.ResponseWriter, r *http.Request) error {
	body, err := io.ReadAll(r.Body)
	c.tried = append(c.tried, id)
	if choosy := w.(live.Choosy); strings.Contains(c.slow, id) && choosy.HasOtherCopies() && choosy.CanGoElsewhere() {
		return rpc.Errorf(rpc.InstanceNotFound, "it is busy")
	}
	fmt.Fprintf(w, "%s after %v has %s", id, c.tried[:len(c.tried)-1], body)
	return err
}

func TestRequestGoesToACopyThatIsNotBusy(t *testing.T) {
	for _, c := range []struct {
		busy, slow, ofRoute string
		want                string
	}{
		{"", "", "abc", "a after [] has order"},
		{"ab", "", "abc", "c after [] has order"},
		{"abc", "a", "abc", "a after [] has order"},
		{"b", "a", "abc", "c after [a] has order"},
		{"", "abc", "abc", "c after [a b] has order"},
		{"a", "", "ac", "c after [] has order"},
		{"a", "a", "a", "a after [] has order"},
	} {
		guests := &threeCopies{busy: c.busy, slow: c.slow}
		s, err := New(Config{
			NodeID: "here", Guests: guests, Log: slog.New(slog.DiscardHandler),
			Obey:  func(context.Context, *pb.Fence) error { return nil },
			Alive: func(string) bool { return true }, IsBusy: func(id string) bool { return strings.Contains(guests.busy, id) },
		})
		if err != nil {
			t.Fatal(err)
		}
		route := func(path, ids string) *pb.Route {
			r := &pb.Route{Route: &pb.HTTPRoute{Path: path}, Process: true}
			for id := range strings.SplitSeq(ids, "") {
				r.Targets = append(r.Targets, &pb.RouteTarget{InstanceId: id, NodeId: "here"})
			}
			return r
		}
		routes := &pb.SetRoutesRequest{Routes: []*pb.Route{route("/", "abc"), route("/new", c.ofRoute)}}
		if _, err := s.SetRoutes(t.Context(), routes); err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/new", strings.NewReader("order")))
		if got := w.Body.String(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
