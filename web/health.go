package web

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// healthy answers 200 as long as the process serves. It doesn't check for a leader: restarting a
// node because the leader is missing would only make things worse.
func healthy(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, "ok\n")
}

// Leave makes the node answer that it isn't ready. It returns when load balancers have noticed, or
// ctx ends.
func (s *Server) Leave(ctx context.Context) { s.probes.leave(ctx) }

// ready answers 200 if the node knows a leader that has finished recovering, and its copies of the
// data are current. Otherwise it answers 503 with the reason.
func (s *Server) ready(w http.ResponseWriter, r *http.Request) {
	if s.probes.asked(r.RemoteAddr) {
		refuse(w, http.StatusServiceUnavailable, rpc.Errorf(rpc.CommunicationFailure, "this node is leaving the cluster"))
		return
	}
	// Without a leader the answer is known. A copy could cost a call to every agent, at each probe.
	status, err := s.askStatus(rpc.RefuseCopy(r.Context()), probeTimeout)
	if err == nil && s.cfg.Stray != nil {
		err = s.cfg.Stray(r.Context())
	}
	switch {
	case err != nil:
		refuse(w, http.StatusServiceUnavailable, s.explain(err))
	case status.GetLeaderId() == "":
		refuse(w, http.StatusServiceUnavailable,
			rpc.Errorf(rpc.NoLeader, "no leader known; if this persists, check the voters with wasmatrix operator raft ls"))
	case status.GetRecovering():
		err := rpc.Errorf(rpc.NoLeader, "leader %q is still collecting reports from the agents", status.GetLeaderName())
		if missing := status.GetMissingNodes(); len(missing) > 0 {
			err = err.With("missing_nodes", strings.Join(missing, ", "))
		}
		refuse(w, http.StatusServiceUnavailable, err)
	default:
		if s.cfg.Current != nil {
			ctx, cancel := context.WithTimeout(r.Context(), probeTimeout)
			defer cancel()
			if err := s.cfg.Current(ctx, status); err != nil {
				if s.cfg.Session != nil && !s.isFromHost(r) { // the reason may name a database
					err = rpc.Errorf(rpc.CodeOf(err), "this node or its data is not ready; ask from its host for the reason")
				}
				refuse(w, http.StatusServiceUnavailable, rpc.FromError(err))
				return
			}
		}
		healthy(w, r)
	}
}
