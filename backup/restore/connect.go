package restore

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// Connect returns a connection to a database that lasts as long as ctx.
func Connect(ctx context.Context, data pb.DataServiceClient, providerID, database string) volume.Run {
	var stream pb.DataService_UseDatabaseClient
	ask := func(req *pb.UseDatabaseRequest) (*pb.UseDatabaseResponse, error) {
		_ = stream.Send(req) // Recv returns the reason
		return stream.Recv()
	}
	return func(_ context.Context, st capability.Statement) (r capability.Result, err error) {
		if stream == nil {
			if stream, err = data.UseDatabase(ctx); err == nil {
				_, err = ask(&pb.UseDatabaseRequest{ProviderId: providerID, Database: database})
			}
			if err != nil {
				return r, err
			}
		}
		resp, err := ask(&pb.UseDatabaseRequest{Statements: []string{st.Text}, Arguments: st.Args})
		if resp.GetErrorStatus() != "" {
			err = rpc.Errorf(rpc.Code(resp.GetErrorStatus()), "%s", resp.GetError())
		}
		return capability.Result{Rows: resp.GetRows(), Columns: make([]capability.Column, len(resp.GetColumns()))}, err
	}
}
