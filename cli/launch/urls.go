package launch

import (
	"context"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// noteURLs prints where the routes of new instances can be reached.
func noteURLs(ctx context.Context, c *client.Client, started []*pb.Instance) {
	if c.IO.JSON || len(started) == 0 {
		return
	}
	for _, u := range URLsOf(ctx, c, started[0].GetSpec().GetHttp(), started[0].GetNodeId()) {
		c.IO.Note("serving %s", u)
	}
}

// URLsOf returns the URLs of routes. Any node takes requests; the one that the user talks to comes
// first, and then the given one.
func URLsOf(ctx context.Context, c *client.Client, routes []*pb.HTTPRoute, nodeID string) []string {
	if len(routes) == 0 {
		return nil
	}
	resp, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		c.IO.Note("can't tell the URL, because the nodes can't be listed: %s", err)
		return nil
	}
	receives := slices.DeleteFunc(resp.GetMembers(), func(m *pb.Member) bool {
		return m.GetIngressUrl() == "" || m.GetState() != "alive"
	})
	if len(receives) == 0 { // or they are too old to tell
		return nil
	}
	near := func(m *pb.Member) int {
		switch {
		case m.GetRpcAddr() == c.To.Addr:
			return 0
		case m.GetNodeId() == nodeID:
			return 1
		}
		return 2
	}
	node := slices.MinFunc(receives, func(a, b *pb.Member) int { return near(a) - near(b) })
	var urls []string
	for _, r := range routes {
		urls = append(urls, api.IngressOf(node).URLOf(r))
	}
	nameless := slices.IndexFunc(routes, func(r *pb.HTTPRoute) bool { return r.GetHost() == "" })
	if nameless >= 0 && strings.HasPrefix(node.GetIngressUrl(), "https:") {
		c.IO.Remark("the route %s has no host name, so no certificate is ordered; to get one, write it as example.com%[1]s",
			fact.RoutePath(routes[nameless]))
	}
	return urls
}

// NoteRoutes prints the URLs of routes on a node that receives requests at a URL.
func NoteRoutes(c *client.Client, ingress string, routes []*pb.HTTPRoute) {
	for _, r := range routes {
		c.IO.Note("serving %s", api.Ingress{URL: ingress}.URLOf(r))
	}
}
