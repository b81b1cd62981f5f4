package provider

import (
	"cmp"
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

// dropRows turns a response into a failure.
func dropRows(resp *pb.RunSQLResponse, why error, onlyRead bool) {
	message := why.Error()
	if !onlyRead {
		message += "; the statement has run, but its rows are lost"
	}
	resp.Outcome, resp.Failure = nil, &pb.SQLFailure{Status: int32(capability.Exhausted), Message: []byte(message)}
}

// respond sends the response to a call, with large rows in parts before it.
func (s *served) respond(c *pb.SQLCall, resp *pb.RunSQLResponse) error {
	defer s.result.DropRows()
	rows, more := s.result.Rows, s.result.Rest != nil
	size := int64(len(rows))
	if !more && (size < capability.LargeRows || !c.GetTakesParts()) {
		return s.stream.Send(resp)
	}
	account := s.host.rowsAccount(s.app)
	defer account.Close()
	if !s.host.hasRoomForRows(size) && mayDropRows(s.dialect, c) {
		dropRows(resp, account.Refuse(size), true)
		return s.stream.Send(resp)
	}
	resp.Outcome.Rows, s.result.Rows = nil, nil
	err := s.sendRows(rows, account)
	for more && err == nil {
		if rows, more, err = s.result.Rest.Next(); err != nil {
			dropRows(resp, err, mayDropRows(s.dialect, c))
			return s.stream.Send(resp)
		}
		err = s.sendRows(rows, account)
	}
	if err != nil {
		return err
	}
	return s.stream.Send(resp)
}

func (s *served) sendRows(rows []byte, account *ram.Account) error {
	account.Set(int64(len(rows)))
	for part := range slices.Chunk(rows, rowsPart) {
		if err := s.stream.Send(&pb.RunSQLResponse{RowsPart: part, RowsSize: int64(len(rows))}); err != nil {
			return err
		}
		s.heard()
	}
	return nil
}

// receive returns the response to a call. Large rows stay on the other node until this one has
// memory for them. The later parts of a result go to the spool.
func (l *streamLink) receive(ctx context.Context, c *pb.SQLCall) (*pb.RunSQLResponse, error) {
	r := capability.Result{Rest: l.spool}
	r.DropRows() // of an earlier attempt
	resp, err := l.stream.Recv()
	if resp.GetRowsSize() <= 0 {
		return resp, err
	}
	h, onlyReads := l.conn.host, mayDropRows(l.dialect, c)
	account := h.rowsAccount(l.conn.call.Caller.Database())
	defer account.Close()
	var refusal error
	for resp.GetRowsSize() > 0 {
		size := min(resp.GetRowsSize(), capability.MaxPart)
		if refusal == nil && (r.Rows == nil || size >= capability.LargeRows) && !h.hasRoomForRows(size) {
			if err := account.Take(ctx, size); onlyReads {
				refusal = err
			}
		}
		var rows []byte
		if refusal == nil {
			account.Set(int64(len(r.Rows)) + size)
			rows = make([]byte, 0, size)
		}
		for left := size; left > 0; {
			if left -= int64(len(resp.GetRowsPart())); left < 0 || resp.GetRowsSize() != size {
				return nil, errors.New("the node has sent other rows than it announced")
			}
			if refusal == nil {
				rows = append(rows, resp.GetRowsPart()...)
			}
			if resp, err = l.stream.Recv(); err != nil {
				return nil, err
			}
		}
		refusal = cmp.Or(refusal, r.AddPart(rows))
	}
	switch {
	case resp.GetOutcome() == nil:
	case refusal == nil:
		resp.Outcome.Rows = r.Rows
	default:
		dropRows(resp, refusal, onlyReads)
	}
	return resp, nil
}
