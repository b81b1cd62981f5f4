//go:build all

package e2e

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

// blobsAs returns a client that calls voters with the certificate of a node.
func blobsAs(t *testing.T, n *rig.Node, caller *pb.CapabilityCaller, voters []*rig.Node) *blob.Client {
	t.Helper()
	peers := rpc.NewPeers(identity.NewKeeper(nodeIdentity(t, n)))
	t.Cleanup(func() { _ = peers.Close() })
	var nodes []pb.BlobServiceClient
	for _, voter := range voters {
		conn := peers.Conn(nodeIdentity(t, voter).Node.ID, voter.RPC())
		nodes = append(nodes, pb.NewBlobServiceClient(conn))
	}
	all := func() []pb.BlobServiceClient { return nodes }
	return &blob.Client{ProviderID: "blob", Caller: caller, Timeout: time.Minute, Nodes: all}
}

func TestAgentsUseBlobsOnlyForTheirGuests(t *testing.T) {
	t.Parallel()
	c := serving(t, blobGuest(t)).Form(t, 3)
	waitVoters(t, c, 3)
	voters := append(c.Followers(), c.Leader())
	var join struct{ Token string }
	voters[0].JSON(&join, "join-token", "--role", "agent")
	agent := c.Node("a1")
	agent.Start("--join", voters[0].IP, "--join-token", join.Token, "--label", "role=agent")
	c.WaitFormed(4)
	voters[0].JSON(new(any), "provider", "update", "blob", "--set", "timeout=30s")
	app := voters[0].Run("--name", "app", "--http", "/app", "--constraint", "role=agent",
		"--capability", "blob=blob:read,blob:write,blob:delete,blob:bucket:*",
		blobGuest(t))[0]
	photo, browser := blobtest.Content(1, 8<<20), blobClient{t, agent}
	browser.want(http.StatusOK, http.MethodPut, "/app/files/photo", photo)
	browser.wantBody(photo[5<<20:], http.StatusPartialContent, "/app/files/photo", "Range", "bytes=5242880-")

	grants, _ := capability.Normalize([]*pb.Grant{capability.AllBlobs("blob")})
	caller := &pb.CapabilityCaller{InstanceId: app.InstanceID, Name: "app", Grant: grants[0]}
	blobs := blobsAs(t, agent, caller, voters)
	blobtest.Run(t, blobs)

	renamed, unchecked := proto.CloneOf(caller), blobsAs(t, agent, caller, voters)
	renamed.Name, unchecked.Replicated = "other", true
	for n, refused := range []*blob.Client{blobsAs(t, agent, nil, voters), blobsAs(t, agent, renamed, voters), unchecked} {
		if _, err := refused.Head(t.Context(), "app", "photo"); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("call %d: got %v", n, err)
		}
	}

	open, err := blobs.Open(t.Context(), "app", "photo")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	voters[0].Kill()
	if got, err := io.ReadAll(open); err != nil || !bytes.Equal(got, photo) {
		t.Errorf("after the loss of its voter, the download has got %d bytes: %v", len(got), err)
	}
}
