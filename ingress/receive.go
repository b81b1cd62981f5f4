package ingress

import (
	"context"
	"encoding/base64"
	"maps"
	"net"
	"net/http"
	"strconv"

	"go.opentelemetry.io/otel/propagation"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// RunForNodes lets instances of this node answer requests that other nodes pass on, until ctx ends.
func (s *Server) RunForNodes(ctx context.Context, ln net.Listener) error {
	server := &http.Server{
		Handler: http.HandlerFunc(s.answer), MaxHeaderBytes: 2 * maxHead, ErrorLog: s.debugLog(),
		ReadHeaderTimeout: 2 * nodeConnIdle, // the other node should close unused connections first
		ConnContext:       withConn,
	}
	return run(ctx, server, func() error { return server.Serve(ln) })
}

// The number of values of [aboutRequest].
const aboutClient, aboutCall = 5, 8

// identifyCaller sets the headers that say which guest calls. It drops those that the request has.
func identifyCaller(r *http.Request, about []string) fact.Call {
	maps.DeleteFunc(r.Header, func(name string, _ []string) bool { return isOfNodes(name) })
	if len(about) < aboutCall {
		return fact.Call{}
	}
	c := fact.Call{CallerID: about[5], Caller: about[6], Envelope: about[7]}
	if r.Header.Set(fact.CallerHeader, c.Caller); c.Envelope != "" {
		r.Header.Set(fact.CallHeader, c.Envelope)
	}
	return c
}

// checkNode returns an error if a node that can't vote asks for more than a client could, and has
// no instance that may do so. The routes have only proven instances, and need no leader.
func (s *Server) checkNode(r *http.Request, c fact.Call, instanceID string) error {
	from, ok := r.Context().Value(connKey{}).(rpc.FromNode)
	if !ok {
		return nil
	}
	peer, known := from.Peer()
	if !known || peer.Role == identity.Voter ||
		c == (fact.Call{}) && (s.cfg.IsPublic(instanceID, r.URL.Path) || s.table.Load().sharesApp(peer.ID, instanceID)) {
		return nil
	}
	return s.cfg.AllowCall(r.Context(), peer.ID, c, instanceID)
}

// Acknowledge tells another node that its call has arrived.
func (w *response) Acknowledge() { w.ResponseWriter.WriteHeader(http.StatusProcessing) }

// answer lets an instance answer a request from another node.
func (s *Server) answer(w http.ResponseWriter, r *http.Request) {
	about := r.Header[aboutRequest]
	if r.Method == http.MethodConnect && about == nil { // the calls of guests always have that header
		if err := s.tunnel(w, r); err != nil {
			status, _ := statusOf(err)
			http.Error(w, err.Error(), status)
		}
		return
	}
	if len(about) != aboutClient && len(about) != aboutCall {
		http.Error(w, "only nodes of the cluster may use this connection", http.StatusBadRequest)
		return
	}
	delete(r.Header, aboutRequest)
	r.Pattern, r.RemoteAddr, r.Proto, r.Host = about[1], about[2], about[3], about[4]
	locate(r)
	if r.Trailer == nil && r.ContentLength != 0 {
		r.Trailer = http.Header{} // see prepare
	}
	if r.Header["Traceparent"] != nil {
		r = r.WithContext(propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header)))
	}
	answer := s.newResponse(w, r)
	answer.patience = maxNodePause
	if to := s.table.Load().target(about[0]); to != nil && to.maxBody > 0 { // for the calls of guests
		answer.maxBody = to.maxBody
	}
	answer.redirects, _ = strconv.Atoi(r.Header.Get(redirectsHeader)) // 0 if there is none
	delete(r.Header, redirectsHeader)
	answer.upgrade.offer(r, websocket.AskedOpaque(r))
	if answer.upgrade.asked = r.Header[upgradeHeader] != nil; answer.upgrade.wanted() && s.cfg.AppOf != nil {
		answer.upgrade.app = s.cfg.AppOf(about[0])
	}
	delete(r.Header, upgradeHeader)
	if answer.tellShown = r.Header[shownHeader] != nil; answer.tellShown {
		delete(r.Header, shownHeader)
		answer.hideSecrets(about[0])
	}
	defer answer.close()
	var err error
	if r.Header[longBody] == nil {
		r, err = prepare(r, answer)
	} else {
		delete(r.Header, longBody)
		r, err = answer.askForBody(r)
	}
	if err == nil {
		err = s.checkNode(r, identifyCaller(r, about), about[0])
	}
	if err == nil {
		err = s.serveHere(about[0], answer, r)
	}
	if err == nil && answer.redirect != "" {
		if err = s.follow(answer, r); err != nil && !answer.begun { // another instance must not get the request
			answer.fail(err)
			return
		}
	}
	switch {
	case err == nil, answer.upgrade.conn != nil:
	case answer.begun:
		answer.flush() // or else the other node would believe that nothing has happened
		panic(http.ErrAbortHandler)
	case refusesWebSocket(err):
		answer.fail(err)
	default:
		answer.sendError(err)
	}
}

// askForBody lets the other node send a long body when the guest reads it, or begins its response.
func (w *response) askForBody(r *http.Request) (*http.Request, error) {
	w.mustAsk = true
	return w.readOnDemand(r, r.Body)
}

// sendError tells another node why no guest has answered.
func (w *response) sendError(err error) {
	sent, failed := proto.Marshal(grpcstatus.Convert(rpc.FromError(err)).Proto())
	if failed != nil {
		panic(failed) // it has only valid texts
	}
	clear(w.Header())
	w.mustAsk = false // another instance may get the body
	w.failure = base64.StdEncoding.EncodeToString(sent)
	w.WriteHeader(notAnswered)
}
