package replica

import (
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Version 0.7 doesn't know the field earlier of a remembered call. It keeps those results in place
// of the rows of the COMMIT, under a column with a name that SQL can't have.
const packedColumn = "\x00earlier"

// packEarlier puts a remembered call's earlier results where version 0.7 finds them.
func packEarlier(r capability.Result, earlier []*pb.EarlierStatement) (_ capability.Result, err error) {
	r.Columns = []capability.Column{{Name: packedColumn}}
	r.Rows, err = proto.Marshal(&pb.RunSQLResponse{Earlier: earlier})
	return r, err
}

// unpackEarlier undoes packEarlier, and leaves other results as they are.
func unpackEarlier(r capability.Result) capability.Result {
	packed := new(pb.RunSQLResponse)
	if len(r.Columns) == 1 && r.Columns[0].Name == packedColumn && proto.Unmarshal(r.Rows, packed) == nil {
		r.Columns, r.Rows, r.Earlier = nil, nil, packed.GetEarlier()
	}
	return r
}
