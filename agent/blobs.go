package agent

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// The agent transfers blobs between clients and providers with the grants of an instance. A
// transfer has no guest, so it doesn't count as one of the instance's requests: it needs none of
// their memory, and goes on when a deploy replaces the instance.

// fetchURLKeyWithin limits the wait until the leader knows the instance.
const fetchURLKeyWithin = 10 * time.Second

// newLinks returns the links of an instance. They fetch their key when it is first needed.
func (a *Agent) newLinks(instanceID string) *links.Links {
	var known atomic.Pointer[[]byte]
	return links.New(a.cfg.Clock, func(ctx context.Context) ([]byte, error) {
		if key := known.Load(); key != nil {
			return *key, nil
		}
		ctx, cancel := context.WithTimeout(ctx, fetchURLKeyWithin)
		defer cancel()
		for {
			key, err := a.fetchURLKey(ctx, instanceID)
			if err == nil {
				known.Store(&key)
				return key, nil
			}
			code := rpc.CodeOf(err)
			temporary := rpc.Retryable(err) || code == rpc.Timeout || code == rpc.InstanceNotFound
			if !temporary || !retry.Pause(ctx, fetchSecretsAgain) {
				return nil, capability.Errorf(capability.Unavailable, "fetch the key for signed URLs from the leader: %s",
					rpc.FromError(err).Message)
			}
		}
	})
}

func (a *Agent) fetchURLKey(ctx context.Context, instanceID string) ([]byte, error) {
	leader := a.Leader()
	if leader.NodeID == "" {
		return nil, rpc.Errorf(rpc.NoLeader, "node %s knows no leader", a.cfg.NodeName)
	}
	conn := a.peers.Conn(leader.NodeID, leader.Addr)
	ctx, cancel := context.WithTimeout(ctx, fetchURLKeyWithin/4) // the leader may be cut off
	defer cancel()
	req := &pb.FetchURLKeyRequest{InstanceId: instanceID, NodeId: a.cfg.NodeID}
	resp, err := pb.NewSecretServiceClient(conn).FetchURLKey(ctx, req)
	return resp.GetKey(), err
}

// usesBlobs reports whether the instance has a grant for blobs.
func (i *instance) usesBlobs() bool {
	forBlobs := func(g *pb.Grant) bool { return g.GetProviderType() == capability.TypeBlob }
	return slices.ContainsFunc(i.rec.Load().GetGrants(), forBlobs)
}

// withBlobToken adds the variable with which guests name a blob in a response, if they can use it.
func (i *instance) withBlobToken(env map[string]string) map[string]string {
	if !i.usesBlobs() {
		return env
	}
	with := map[string]string{links.TokenVariable: i.links.Token()}
	maps.Copy(with, env)
	return with
}

// sendBlob sends the blob that a guest has named. The guest has finished its response.
func (hs *handlers) sendBlob(i *instance, x *exchange) error {
	session := hs.guests.openSession(i)
	defer hs.guests.closeSession(i, session)
	responded, err := i.links.Send(x.ResponseWriter, x.request, session, x.blobStatus)
	if !responded {
		x.remark("the guest failed: " + i.shown(err.Error()))
		return rpc.Errorf(rpc.Internal, "the guest failed: %s", i.shown(err.Error()))
	}
	return i.transferred(x.request, err)
}

// serveSigned answers a request with a signed URL.
func (hs *handlers) serveSigned(i *instance, w http.ResponseWriter, request *http.Request) error {
	if !i.usesBlobs() {
		http.Error(w, "the component behind this route has no grant for blobs", http.StatusForbidden)
		return nil
	}
	session := hs.guests.openSession(i)
	defer hs.guests.closeSession(i, session)
	return i.transferred(request, i.links.Serve(w, request, session))
}

// transferred logs why the transfer of a blob has failed. It returns an error if the client doesn't
// know that yet.
func (i *instance) transferred(request *http.Request, err error) error {
	if err != nil && request.Context().Err() == nil {
		i.out.remarkFor(request.Header.Get(fact.RequestID), "%s %s: %s", request.Method, i.out.shownPath(request),
			i.shown(err.Error()))
	}
	if errors.Is(err, links.ErrIncomplete) {
		return rpc.Errorf(rpc.Internal, "%s", i.shown(err.Error()))
	}
	return nil
}
