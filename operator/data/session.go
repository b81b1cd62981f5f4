package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

type sqlStream = grpc.BidiStreamingServer[pb.UseDatabaseRequest, pb.UseDatabaseResponse]

// UseDatabase implements the RPC. Statements pass the same checks as those of a guest with a grant
// for this database.
func (s *Service) UseDatabase(stream sqlStream) error {
	ctx := stream.Context()
	first, err := stream.Recv()
	if err == nil {
		err = validNames(first)
	}
	if err != nil {
		return err
	}
	p, err := s.provider(ctx, first.GetProviderId())
	if err != nil {
		return err
	}
	db, err := s.open(ctx, first)
	if err != nil {
		return err
	}
	defer db.Close()
	if err := stream.Send(&pb.UseDatabaseResponse{Dialect: string(db.dialect), Replicated: p.GetReplicated()}); err != nil {
		return err
	}
	return (&connection{database: db, stream: stream, audit: s.cfg.Audit}).serve(ctx)
}

// database is a session with a grant for one database.
type database struct {
	*capability.Session

	id      capability.Connection
	dialect capability.Dialect
}

// open returns the database that a request names. The caller must close it.
func (s *Service) open(ctx context.Context, req named) (*database, error) {
	db, err := openDatabase(ctx, s.cfg.Providers, req)
	switch {
	case err == nil:
		return db, nil
	case capability.FromError(err).Status == capability.UnknownGrant: // the leader knows it
		return nil, rpc.Errorf(rpc.CommunicationFailure, "node %s has not received provider %q from the leader yet; try again",
			s.cfg.NodeName, req.GetProviderId())
	}
	return nil, rpc.Errorf(rpc.ProviderUnavailable, "%w", err)
}

func openDatabase(ctx context.Context, providers capability.Directory, req named) (*database, error) {
	id := capability.Connection{CapabilityID: req.GetProviderId(), Database: req.GetDatabase()}
	grant := &capability.Grant{
		CapabilityId: id.CapabilityID, ProviderType: capability.TypeSQL,
		Permissions: []string{capability.SQLRead, capability.SQLWrite, "sql:database:" + id.Database},
	}
	caller := capability.Caller{InstanceID: "operator", Name: capability.Operator} // no database is its own
	session := capability.NewSession(caller, []*capability.Grant{grant}, providers, unobserved{})
	dialect, err := session.CheckDatabase(ctx, id.CapabilityID, id.Database)
	if err != nil {
		session.Close()
		return nil, err
	}
	return &database{session, id, dialect}, nil
}

// connection is a user's connection to a database.
type connection struct {
	*database

	stream sqlStream
	audit  func(context.Context, rpc.Audited) // nil once a change was recorded
}

// batch is the statements of one request. Its context ends when they are interrupted.
type batch struct {
	ctx        context.Context
	statements []string
	arguments  capability.Values
	readOnly   bool
}

func (c *connection) serve(ctx context.Context) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	batches := make(chan batch)
	go func() { end(c.receive(ctx, batches)) }() // only the end of the handler interrupts Recv
	for {
		select {
		case b := <-batches:
			if err := c.run(b); err != nil {
				return err
			}
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, io.EOF) {
				return err
			}
			return nil
		}
	}
}

// receive passes on requests until the stream ends, and returns why.
func (c *connection) receive(ctx context.Context, to chan<- batch) error {
	interrupt := func() {}
	defer func() { interrupt() }()
	for {
		req, err := c.stream.Recv()
		if errors.Is(err, io.EOF) { // let the last statements finish
			req = &pb.UseDatabaseRequest{}
		} else if err != nil {
			return err
		}
		if req.GetInterrupt() {
			interrupt()
			continue
		}
		running, cancel := context.WithCancel(ctx)
		select {
		case to <- batch{running, req.GetStatements(), req.GetArguments(), req.GetReadOnly()}:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		interrupt() // the previous statements have ended
		if interrupt = cancel; err != nil {
			return err
		}
	}
}

// run answers statements until one fails.
func (c *connection) run(b batch) error {
	for _, text := range b.statements {
		r, err := c.Run(b.ctx, c.id, capability.Statement{Text: text, Args: b.arguments, ReadOnly: b.readOnly})
		resp := &pb.UseDatabaseResponse{Rows: slices.Clone(r.Rows), Changes: r.Changes, InTransaction: r.InTransaction}
		for _, column := range r.Columns {
			resp.Columns = append(resp.Columns, strings.ToValidUTF8(column.Name, "\uFFFD"))
		}
		failed := capability.FromError(err)
		if failed != nil {
			resp.Error, resp.ErrorStatus = strings.ToValidUTF8(failed.Message, "\uFFFD"), failed.Status.String()
		}
		if r.Changes > 0 || !b.readOnly && !onlyReads(text) && (failed == nil || failed.Status != capability.InvalidRequest) {
			c.changed(b.ctx)
		}
		if err := c.stream.Send(resp); err != nil || failed != nil {
			return err
		}
	}
	return nil
}

// onlyReads reports whether a statement that has changed no rows has changed nothing else either.
func onlyReads(text string) bool {
	word, rest := capability.Keyword(text)
	if word == "PRAGMA" {
		return !strings.Contains(rest, "=")
	}
	return slices.Contains(strings.Fields("SELECT WITH VALUES EXPLAIN SHOW BEGIN START COMMIT END ROLLBACK"), word)
}

// changed records the first change of a connection. One line for each would flood the audit log.
func (c *connection) changed(ctx context.Context) {
	if caller, ok := rpc.CallerOf(ctx); ok && c.audit != nil {
		c.audit(ctx, rpc.Audited{
			Caller: caller, Method: "ChangeDatabase",
			Target: fmt.Sprintf("provider_id=%s database=%s", c.id.CapabilityID, c.id.Database),
		})
		c.audit = nil
	}
}

// unobserved keeps the statements of users out of the metrics and events of guests.
type unobserved struct{}

func (unobserved) Calling(ctx context.Context, _, _ string) context.Context { return ctx }

func (unobserved) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

func (unobserved) Denied(capability.Caller, string, string, *capability.Error) {}

func (unobserved) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error) {}

func (unobserved) Dropped(capability.Caller) {}
