package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// A new instance gets HTTP requests once its check has passed. Until then it is starting, so an
// update keeps the old one.

const (
	// checkWithin is how long an instance may take until its check path answers, by default.
	checkWithin = time.Minute
	// recheckWithin is the same for new secrets of an instance that has passed its check before.
	recheckWithin = 5 * time.Second
	// checkEvery is the pause between two attempts.
	checkEvery = 500 * time.Millisecond
	// tryWithin is how long one request may take.
	tryWithin = 10 * time.Second
)

// startTimeout returns the instance's --start-timeout, or else a default.
func (i *instance) startTimeout(usual time.Duration) time.Duration {
	return cmp.Or(i.rec.Load().GetSpec().GetStartTimeout().AsDuration(), usual)
}

// checkPause waits between two requests for a check path. It gets the result of the failed one.
type checkPause func(status int, failure error)

// check waits until the instance answers its check path. Without one, an instance that replaces
// another may have to show that it can answer a request: otherwise all would fail from then on.
// The time limit counts from began. pause may be nil.
func (hs *handlers) check(
	ctx context.Context, i *instance, r *requests, tryFirst bool, began time.Time, within time.Duration, pause checkPause,
) error {
	spec := i.rec.Load().GetSpec()
	if spec.GetHttpCheck() == "" {
		if !tryFirst {
			return nil
		}
		if err := hs.tryRoute(ctx, i, r); err != nil {
			return rpc.Errorf(rpc.InvalidRequest, "the new version can't answer GET %s, but the old one could: %w",
				fact.RoutePath(spec.GetHttp()[0]), err)
		}
		return nil
	}
	i.checking.Store(true)
	defer i.checking.Store(false)
	for {
		status, err := hs.ask(ctx, i, r, http.MethodGet, spec.GetHttpCheck())
		switch {
		case err == nil && status >= 200 && status < 400:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil:
			err = fmt.Errorf("status %d", status)
		}
		if time.Since(began) > within {
			advice := "; if the start needs longer, raise --start-timeout"
			if i.requests.Load() != nil { // it has started, and gets new secrets
				advice = ""
			}
			return rpc.Errorf(rpc.InvalidRequest, "GET %s (--http-check) did not answer with a status of 2xx or 3xx within %s: %w%s",
				spec.GetHttpCheck(), within, err, advice)
		}
		if pause != nil {
			pause(status, err)
		} else {
			retry.Pause(ctx, checkEvery)
		}
	}
}

// tryServer returns an error if the instance is a server that fails when it starts. The request
// `OPTIONS *` reaches none of the program's handlers. A check path has its own patience.
func (hs *handlers) tryServer(i *instance, r *requests) error {
	if r.pool == nil || !r.module.IsServer() || i.rec.Load().GetSpec().GetHttpCheck() != "" {
		return nil
	}
	if _, err := hs.ask(i.ctx, i, r, http.MethodOptions, "*"); rpc.CodeOf(err) == rpc.Internal {
		return rpc.Errorf(rpc.InvalidRequest, "the server doesn't start: %w", err)
	}
	return nil // it may only have been too slow, or too busy
}

// tryRoute returns an error if the guest fails to answer a request for the instance's route.
// Frameworks turn a failure into status 500. Other ones, such as 503, may be intended.
func (hs *handlers) tryRoute(ctx context.Context, i *instance, r *requests) error {
	switch status, err := hs.ask(ctx, i, r, http.MethodGet, fact.RoutePath(i.rec.Load().GetSpec().GetHttp()[0])); {
	case rpc.CodeOf(err) == rpc.Internal:
		return err
	case status == http.StatusInternalServerError:
		return errors.New("status 500")
	}
	return nil // it may only have been too slow, or too busy
}

// TryInstance implements the RPC of that name.
func (s *agentService) TryInstance(_ context.Context, req *pb.TryInstanceRequest) (*pb.TryInstanceResponse, error) {
	a := s.agent
	i := a.find(req.GetInstanceId())
	if i == nil {
		return nil, a.self.notFound(req.GetInstanceId())
	}
	r := i.requests.Load()
	return &pb.TryInstanceResponse{Answers: r != nil && a.handlers.tryRoute(i.ctx, i, r) == nil}, nil
}

// try sends the instance a request, and returns the status of its response.
func (hs *handlers) try(i *instance, r *requests, path string) (status int, err error) {
	return hs.ask(i.ctx, i, r, http.MethodGet, path)
}

func (hs *handlers) ask(ctx context.Context, i *instance, r *requests, method, path string) (status int, err error) {
	ctx, cancel := context.WithTimeout(live.AsCheck(ctx), tryWithin)
	defer cancel()
	withoutQuery, _, _ := strings.Cut(path, "?")
	route := routeFor(i.rec.Load().GetSpec(), withoutQuery)
	host := strings.TrimPrefix(fact.URLHost(route), "*.")
	host = cmp.Or(host, "localhost")
	request, err := http.NewRequestWithContext(ctx, method, "http://"+host+strings.TrimPrefix(path, "*"), http.NoBody)
	if err != nil {
		return 0, rpc.Errorf(rpc.InvalidRequest, "path %q: %w", path, err)
	}
	if path == "*" {
		request.URL.Path = path
	}
	request.Pattern, request.RequestURI, request.RemoteAddr = fact.RoutePrefix(route), path, "127.0.0.1:0"
	request.Header.Set("User-Agent", "wasmatrix-check")
	answer := &statusOnly{header: http.Header{}}
	err = hs.serve(i, r, answer, request)
	if answer.status == 0 && err == nil {
		err = errors.New("no response")
	}
	return answer.status, err
}

// routeFor returns the route that a request for a path would take, or the first one.
func routeFor(spec *pb.InstanceSpec, path string) *pb.HTTPRoute {
	best := spec.GetHttp()[0]
	for _, r := range spec.GetHttp() {
		closer := fact.CompareRoutes(r, best) < 0 || !fact.Covers(best.GetPath(), path)
		if fact.Covers(r.GetPath(), path) && closer {
			best = r
		}
	}
	return best
}

// statusOnly is a response of which only the status matters.
type statusOnly struct {
	header http.Header
	status int
}

func (s *statusOnly) Header() http.Header { return s.header }

func (s *statusOnly) WriteHeader(status int) {
	if s.status == 0 && status >= 200 {
		s.status = status
	}
}

func (s *statusOnly) Write(b []byte) (int, error) {
	s.WriteHeader(http.StatusOK)
	return len(b), nil
}

// Flush does nothing: nobody reads the response.
func (s *statusOnly) Flush() {}
