package apps

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// FetchURLKey implements the RPC of that name.
func (c *secretService) FetchURLKey(ctx context.Context, req *pb.FetchURLKeyRequest) (*pb.FetchURLKeyResponse, error) {
	i, err := c.provenOn(ctx, req.GetNodeId(), req.GetInstanceId())
	if err != nil {
		return nil, err
	}
	fsm := c.services.FSM
	return &pb.FetchURLKeyResponse{Key: urlKey(fsm.Security().GetAuthorityKey(), fsm.ClusterID(), i.GetSpec())}, nil
}

// urlKey derives the key with which an app, or the instances of a name, sign URLs. So there is
// nothing to store or to back up. With --insecure, there is no authority, and the cluster's id is
// all that a client lacks.
func urlKey(authorityKey []byte, clusterID string, spec *pb.InstanceSpec) []byte {
	owner := "name " + spec.GetName()
	if app := spec.GetApp(); app != "" {
		owner = "app " + app
	}
	derive := hmac.New(sha256.New, authorityKey)
	derive.Write([]byte("wasmatrix signed URLs\n" + clusterID + "\n" + owner))
	return derive.Sum(nil)
}
