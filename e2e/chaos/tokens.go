package chaos

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// tokensTried is how many of the newest tokens are tried at each node. That includes revoked ones.
const tokensTried = 20

// tokens is the shelf of users' tokens. Removing one revokes it.
type tokens struct {
	field   *field
	created map[string]identity.UserToken // by name
}

func (t tokens) client(via int) pb.AccessServiceClient {
	return pb.NewAccessServiceClient(t.field.links[t.field.nodes[via]].conn)
}

func (t tokens) Put(ctx context.Context, via int, item Item) error {
	resp, err := t.client(via).CreateToken(ctx, &pb.CreateTokenRequest{Name: item.Name, Role: "viewer"})
	if err == nil {
		t.created[item.Name], err = identity.ParseUserToken(resp.GetToken())
	}
	return err
}

func (t tokens) Remove(ctx context.Context, via int, item Item) error {
	_, err := t.client(via).RevokeToken(ctx, &pb.RevokeTokenRequest{Name: item.Name})
	if rpc.CodeOf(err) == rpc.InvalidRequest { // it doesn't exist
		return nil
	}
	return err
}

// Read returns the tokens that the leader lists. It returns an error until the node accepts exactly
// those, since nodes learn of a change a moment later.
func (t tokens) Read(ctx context.Context, via int, items []Item) (map[string]string, error) {
	resp, err := t.client(via).ListTokens(ctx, &pb.ListTokensRequest{})
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for n, item := range items {
		listed := slices.ContainsFunc(resp.GetUsers(), func(u *pb.User) bool { return u.GetName() == item.Name })
		if listed {
			values[item.Name] = item.Value
		}
		token, known := t.created[item.Name]
		if !known || n < len(items)-tokensTried {
			continue
		}
		status, err := t.try(ctx, t.field.nodes[via], token)
		if err != nil {
			return nil, err
		}
		if listed && status != http.StatusOK || !listed && status != http.StatusUnauthorized {
			return nil, fmt.Errorf("%s is listed: %t, but a request with it gets status %d", item.Name, listed, status)
		}
	}
	return values, nil
}

// try returns the status of a request that needs a token.
func (t tokens) try(ctx context.Context, n *rig.Node, token identity.UserToken) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.HTTP()+"/v1/members", http.NoBody)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Authorization", "Bearer "+token.Reveal())
	transport := transportTo(n)
	transport.TLSClientConfig = identity.ToCluster(token.Authority)
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
