package web

import (
	"net/http"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// statuses maps error codes to HTTP status codes.
var statuses = map[rpc.Code]int{
	rpc.InvalidRequest:       http.StatusBadRequest,
	rpc.InstanceNotFound:     http.StatusNotFound,
	rpc.ModuleNotFound:       http.StatusNotFound,
	rpc.AppNotFound:          http.StatusNotFound,
	rpc.NodeNotFound:         http.StatusNotFound,
	rpc.CapabilityNotFound:   http.StatusNotFound,
	rpc.PermissionDenied:     http.StatusForbidden,
	rpc.Unauthenticated:      http.StatusUnauthorized,
	rpc.ResourceExhausted:    http.StatusTooManyRequests,
	rpc.ProviderUnavailable:  http.StatusServiceUnavailable,
	rpc.CommunicationFailure: http.StatusServiceUnavailable,
	rpc.NoLeader:             http.StatusServiceUnavailable,
	rpc.StaleLeader:          http.StatusServiceUnavailable,
	rpc.Timeout:              http.StatusGatewayTimeout,
	rpc.Internal:             http.StatusInternalServerError,
}

func httpStatus(err error) int {
	if status, ok := statuses[rpc.CodeOf(err)]; ok {
		return status
	}
	return http.StatusInternalServerError
}

// explain adds to an error that the node is still starting, as long as it has never known a leader.
func (s *Server) explain(err error) error {
	if !s.met.Load() && (rpc.Retryable(err) || rpc.CodeOf(err) == rpc.Timeout) {
		return rpc.Errorf(
			rpc.NoLeader,
			"node %q is starting and has not found a leader yet (%s)",
			s.cfg.NodeName,
			rpc.FromError(err).Message,
		).
			With(
				"state",
				"starting",
			)
	}
	return err
}

// fail sends an error with the status of its code.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	err = s.explain(err)
	status := httpStatus(err)
	if status == http.StatusInternalServerError {
		s.cfg.Log.WarnContext(r.Context(), "http request failed", "path", r.URL.Path, "err", err)
	}
	tracing.Fail(r.Context(), string(rpc.CodeOf(err)), err.Error())
	refuse(w, status, err)
}

// Unavailable returns the handler of a process that can't serve yet. It is healthy, and answers all
// other requests with err.
func Unavailable(err error) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", healthy)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusServiceUnavailable, err) })
	return mux
}

// refuse sends an error with the given status.
func refuse(w http.ResponseWriter, status int, err error) {
	writeJSON(w, status, failure(w, status, err))
}

// failure returns the shape of an error, and sets the headers that go with it.
func failure(w http.ResponseWriter, status int, err error) api.Error {
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	e := rpc.FromError(err)
	if id := w.Header().Get(tracing.CorrelationHeader); id != "" && e.Details[tracing.CorrelationKey] == "" {
		e = e.With(tracing.CorrelationKey, id)
	}
	return api.FromError(e)
}
