package provider

import (
	"context"
	"errors"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// rowsPart is the size of the parts in which large rows travel. gRPC keeps copies of a whole
// message on both nodes, and receives it before anybody can make room.
const rowsPart = 256 << 10

// rowsAccount returns an account for an app's rows, until its guest gets them.
func (h *Host) rowsAccount(app string) *ram.Account {
	return h.cfg.Memory.Open(ram.Use{App: app, For: ram.Databases, Heap: true})
}

func (h *Host) hasRoomForRows(size int64) bool {
	free, _ := h.cfg.Memory.Free(ram.Databases)
	return size <= free
}

// mayDropRows reports whether a call may still fail after it has run, because it wrote nothing. A
// call without text is the result of a guest's function, and may continue any statement.
// Large rows end a call with several statements before its commit.
func mayDropRows(d capability.Dialect, c *pb.SQLCall) bool {
	return d == capability.SQLite && len(c.GetText()) > 0 && (len(c.GetThen()) > 0 || sqltext.OnlySelects(string(c.GetText())))
}

func dropRows(resp *pb.RunSQLResponse, why error) {
	resp.Outcome, resp.Failure = nil, &pb.SQLFailure{Status: int32(capability.Exhausted), Message: []byte(why.Error())}
}

// respond sends the response to a call, with large rows in parts before it.
func (s *served) respond(c *pb.SQLCall, resp *pb.RunSQLResponse) error {
	rows := resp.GetOutcome().GetRows()
	size := int64(len(rows))
	if size < capability.LargeRows || !c.GetTakesParts() {
		return s.stream.Send(resp)
	}
	account := s.host.rowsAccount(s.app)
	defer account.Close()
	if !s.host.hasRoomForRows(size) && mayDropRows(s.dialect, c) {
		dropRows(resp, account.Refuse(size))
		return s.stream.Send(resp)
	}
	account.Add(size)
	for part := range slices.Chunk(rows, rowsPart) {
		if err := s.stream.Send(&pb.RunSQLResponse{RowsPart: part, RowsSize: size}); err != nil {
			return err
		}
	}
	resp.Outcome.Rows = nil
	return s.stream.Send(resp)
}

// receive returns the response to a call. Large rows stay on the other node until this one has
// memory for them.
func (l *streamLink) receive(ctx context.Context, c *pb.SQLCall) (*pb.RunSQLResponse, error) {
	resp, err := l.stream.Recv()
	size := min(resp.GetRowsSize(), capability.MaxRows)
	if size <= 0 {
		return resp, err
	}
	h := l.conn.host
	account := h.rowsAccount(l.conn.call.Caller.Database())
	defer account.Close()
	var refusal error
	if !h.hasRoomForRows(size) {
		refusal = account.Take(ctx, size)
	}
	var rows []byte
	keeps := refusal == nil || !mayDropRows(l.dialect, c)
	if keeps {
		account.Set(size)
		rows = make([]byte, 0, size)
	}
	for left := size; resp.GetRowsSize() > 0; resp, err = l.stream.Recv() {
		if left -= int64(len(resp.GetRowsPart())); left < 0 {
			return nil, errors.New("the node has sent more rows than it announced")
		}
		if keeps {
			rows = append(rows, resp.GetRowsPart()...)
		}
	}
	switch {
	case resp.GetOutcome() == nil:
	case keeps:
		resp.Outcome.Rows = rows
	default:
		dropRows(resp, refusal)
	}
	return resp, err
}
