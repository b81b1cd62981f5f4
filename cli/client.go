package cli

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// localNode returns the address of the socket of a node on this host, if it can be opened.
func localNode() (addr string, ok bool) {
	dir, err := localDir()
	if err != nil {
		return "", false
	}
	addr = rpc.SocketScheme + rpc.SocketPath(dir)
	return addr, rpc.Listens(addr)
}

// localDir returns the data directory in which commands look for a node.
func localDir() (string, error) {
	if dir := os.Getenv(flags.EnvName("data-dir")); dir != "" {
		return dir, nil
	}
	return dataDir()
}

// defaultTimeout is long enough for an election and for the new leader to collect the state of all
// nodes.
const defaultTimeout = 10 * time.Second

// client is what a command needs to call a cluster. It is not safe to change its fields while calls
// are in flight.
type client struct {
	*cli.Context // the command's flags and arguments

	IO      output.IO
	to      destination
	timeout time.Duration // how long the cluster may not answer

	// The services of the node. They share conn.
	access       pb.AccessServiceClient
	apps         pb.AppServiceClient
	catalog      pb.CatalogServiceClient
	certificates pb.CertificateServiceClient
	control      pb.ControlPlaneServiceClient
	data         pb.DataServiceClient
	health       healthpb.HealthClient
	modules      pb.ModuleServiceClient
	operator     pb.OperatorServiceClient
	providers    pb.ProviderServiceClient
	secrets      pb.SecretServiceClient

	conn      *lazyConn
	confirmed func() error // calls confirm once
}

// newClient returns a client with the default timeout. It can't make calls before it has dialed.
func newClient(cc *cli.Context) *client {
	return &client{Context: cc, IO: output.IO{Out: cc.App.Writer, Err: cc.App.ErrWriter}, timeout: defaultTimeout}
}

// clientFlags returns the command's own flags, followed by those that all client commands have.
func clientFlags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.StringFlag{
			Name: "addr", DefaultText: "the node on this host, else " + defaultAddr, EnvVars: flags.Env("addr"),
			Usage: "RPC `ADDRESS` of any node of the cluster; the port may be missing if it is 7401",
		},
		&cli.StringFlag{
			Name: "token", DefaultText: "from the last login", EnvVars: flags.Env("token"),
			Usage: "`TOKEN` of a user; @FILE reads it from a file",
		},
		flags.Output(),
		&cli.StringFlag{
			Name: "correlation-id", DefaultText: "random", EnvVars: flags.Env("correlation-id"),
			Usage: "`ID` of the request in logs, errors and events",
		},
		&cli.GenericFlag{
			Name: "timeout", Value: flags.Duration(defaultTimeout), EnvVars: flags.Env("timeout"),
			Usage: "give up after this `TIME`; until then, requests are retried while there is no leader",
		},
	)
}

// asClient returns an action that connects to a node and calls do.
func asClient(do func(ctx context.Context, c *client) error) cli.ActionFunc {
	return func(cc *cli.Context) (err error) {
		c := newClient(cc)
		c.timeout = cc.Duration("timeout")
		if c.IO.JSON, err = flags.JSONAsked(cc); err != nil {
			return err
		}
		if c.timeout <= 0 {
			return usage.Errorf(cc, "--timeout %s: must be positive", c.timeout)
		}
		to, err := destinationOf(cc.String("addr"), cc.String("token"))
		if err != nil {
			return err
		}
		if err := rpc.CheckAddr(to.addr); err != nil {
			return usage.Errorf(cc, "--addr: %s", err)
		}
		c.dial(to)
		defer c.Close()
		ctx, err := c.correlated(cc.Context)
		if err != nil {
			return err
		}
		return rpc.Correlated(ctx, c.traced(ctx, func(ctx context.Context) error { return c.hinted(localError(do(ctx, c))) }))
	}
}

// dial connects the client to a node at the first call.
func (c *client) dial(to destination) {
	c.to = to
	c.confirmed = sync.OnceValue(func() error { return c.confirm(c.Context.Context) })
	c.conn = &lazyConn{open: func(ctx context.Context) (*grpc.ClientConn, error) {
		if err := c.confirmed(); err != nil {
			return nil, err
		}
		if err := c.to.findToken(ctx); err != nil {
			return nil, err
		}
		return rpc.Dial(c.to.addr, c.to.token, c.to.more...)
	}}
	c.access = pb.NewAccessServiceClient(c.conn)
	c.apps = pb.NewAppServiceClient(c.conn)
	c.catalog = pb.NewCatalogServiceClient(c.conn)
	c.certificates = pb.NewCertificateServiceClient(c.conn)
	c.control = pb.NewControlPlaneServiceClient(c.conn)
	c.data = pb.NewDataServiceClient(c.conn)
	c.health = healthpb.NewHealthClient(c.conn)
	c.modules = pb.NewModuleServiceClient(c.conn)
	c.operator = pb.NewOperatorServiceClient(c.conn)
	c.providers = pb.NewProviderServiceClient(c.conn)
	c.secrets = pb.NewSecretServiceClient(c.conn)
}

// Close closes the connection.
func (c *client) Close() error { return c.conn.Close() }

// correlated returns a context with the correlation id under which logs and events record the
// request.
func (c *client) correlated(ctx context.Context) (context.Context, error) {
	id := c.String("correlation-id")
	switch {
	case id == "":
		id = tracing.NewCorrelationID()
	case !tracing.FitCorrelationID(id):
		return nil, usage.Errorf(c.Context, "--correlation-id %q: must be 1 to 128 printable ASCII characters without spaces", id)
	}
	return tracing.WithCorrelationID(ctx, id), nil
}

// hinted adds advice to an error if the user should go to another node, or sign in again.
func (c *client) hinted(err error) error {
	if rpc.CodeOf(err) == rpc.CommunicationFailure && c.conn.reached() {
		return err
	}
	return c.to.advise(err)
}

// ask makes a call and retries it for up to --timeout if that may help. The call must be
// idempotent.
func ask[Request, Response any](
	ctx context.Context, c *client, call func(context.Context, Request, ...grpc.CallOption) (Response, error), req Request,
) (resp Response, err error) {
	if err := c.confirmed(); err != nil { // without a time limit
		return resp, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err = rpc.Retry(ctx, func(ctx context.Context) error {
		resp, err = call(ctx, req)
		return err
	})
	return resp, err
}

// Limits of the wait between two attempts of follow.
const (
	followWaitFirst = 50 * time.Millisecond
	followWaitMost  = 500 * time.Millisecond
)

// follow keeps a stream open. It calls once, which opens the stream, reads it to its end and
// reports whether anything came. once returns nil when nothing more will come. If the stream
// breaks, follow opens it again and gives up after an outage of --timeout.
func (c *client) follow(ctx context.Context, once func(context.Context) (came bool, err error)) error {
	wait, well := followWaitFirst, time.Now()
	for {
		began := time.Now()
		came, err := once(ctx)
		if err == nil || !rpc.Retryable(err) {
			return err
		}
		// A stream that was open for a long time was working, even if nothing came.
		if came || time.Since(began) > c.timeout {
			wait, well = followWaitFirst, time.Now()
		}
		if time.Since(well) > c.timeout {
			return err
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return err
		}
		wait = min(2*wait, followWaitMost)
	}
}
