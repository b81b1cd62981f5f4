package client

import (
	"context"
	"sync"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// defaultTimeout is long enough for an election and for the new leader to collect the state of all
// nodes.
const defaultTimeout = 10 * time.Second

// outageTimeout replaces it while a command waits for work that the cluster has begun.
const outageTimeout = time.Minute

// Client is what a command needs to call a cluster. It is not safe to change its fields while calls
// are in flight.
type Client struct {
	*cli.Context // the command's flags and arguments

	IO      output.IO
	To      destination.Destination
	Timeout time.Duration // how long the cluster may not answer
	// NotedEngine keeps `dev` from naming the older engine for JavaScript at each change.
	NotedEngine bool

	// The services of the node. They share one connection.
	Access       pb.AccessServiceClient
	Alerts       pb.AlertServiceClient
	DNS          pb.DNSServiceClient
	Apps         pb.AppServiceClient
	Restores     pb.RestoreServiceClient
	Backups      pb.BackupServiceClient
	Blobs        pb.BlobServiceClient
	BlobStorage  pb.BlobStorageServiceClient
	Catalog      pb.CatalogServiceClient
	Certificates pb.CertificateServiceClient
	Control      pb.ControlPlaneServiceClient
	Data         pb.DataServiceClient
	Health       healthpb.HealthClient
	Keys         pb.KeyServiceClient
	Logs         pb.LogServiceClient
	Modules      pb.ModuleServiceClient
	Operator     pb.OperatorServiceClient
	Providers    pb.ProviderServiceClient
	Schedules    pb.ScheduleServiceClient
	Previews     pb.PreviewServiceClient
	Trials       pb.TrialServiceClient
	Secrets      pb.SecretServiceClient

	conn   *lazyConn
	calls  grpc.ClientConnInterface // conn, or a failover
	chosen func() error             // calls choose once
}

// New returns a client with the default timeout. It can't make calls before it has dialed.
func New(cc *cli.Context) *Client {
	return &Client{Context: cc, IO: output.IO{Out: cc.App.Writer, Err: cc.App.ErrWriter}, Timeout: defaultTimeout}
}

// Flags returns the command's own flags, followed by those that all client commands have.
func Flags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.StringFlag{
			Name: "addr", DefaultText: "the only possible cluster", EnvVars: flags.Env("addr"),
			Usage: "RPC `ADDRESS` of any node, whose default port is 7401; or local for the node on this host, dev for the " +
				"development cluster, or login for the last login",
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

// Action returns an action that connects to a node and calls do.
func Action(do func(ctx context.Context, c *Client) error) cli.ActionFunc {
	return func(cc *cli.Context) (err error) {
		c := New(cc)
		c.Timeout = cc.Duration("timeout")
		// While a command follows output, a repeated note means that something has happened again.
		if !cc.Bool("follow") && !cc.Bool("attach") {
			c.IO = c.IO.NotingOnce()
		}
		if c.IO.JSON, err = flags.JSONAsked(cc); err != nil {
			return err
		}
		if c.Timeout <= 0 {
			return usage.Errorf(cc, "--timeout %s: must be positive", c.Timeout)
		}
		to, err := destination.Of(cc.String("addr"), cc.String("token"))
		if err != nil {
			return err
		}
		if err := rpc.CheckAddr(to.Addr); err != nil {
			return usage.Errorf(cc, "--addr: %s", err)
		}
		c.Dial(to)
		defer c.Close()
		ctx, err := c.correlated(cc.Context)
		if err != nil {
			return err
		}
		return rpc.Correlated(ctx, c.traced(ctx, func(ctx context.Context) error { return c.hinted(localfile.Explain(do(ctx, c))) }))
	}
}

// Interruptible lets an action clean up before a signal ends the command.
func Interruptible(do func(ctx context.Context, c *Client) error) func(ctx context.Context, c *Client) error {
	return func(ctx context.Context, c *Client) error {
		ctx, release := exit.UntilEnded(ctx)
		defer release()
		err := do(ctx, c)
		if ended := exit.Of(ctx); ended != nil && err != nil {
			return ended
		}
		return err
	}
}

// Dial connects the client to a node at the first call.
func (c *Client) Dial(to destination.Destination) {
	to.Wait = c.Timeout
	c.To = to
	c.chosen = sync.OnceValue(func() error { return c.choose(c.Context.Context) })
	c.conn = &lazyConn{open: func(ctx context.Context) (*grpc.ClientConn, error) {
		if err := c.chosen(); err != nil {
			return nil, err
		}
		return c.To.Connect(ctx, c.IO.Remark)
	}}
	c.Health = healthpb.NewHealthClient(c.conn)
	c.callThrough(c.conn)
}

// callThrough gives the services of the cluster a connection.
func (c *Client) callThrough(conn grpc.ClientConnInterface) {
	c.calls = conn
	c.Access = pb.NewAccessServiceClient(conn)
	c.Alerts = pb.NewAlertServiceClient(conn)
	c.DNS = pb.NewDNSServiceClient(conn)
	c.Previews = pb.NewPreviewServiceClient(conn)
	c.Apps = pb.NewAppServiceClient(conn)
	c.Restores = pb.NewRestoreServiceClient(conn)
	c.Backups = pb.NewBackupServiceClient(conn)
	c.Blobs = pb.NewBlobServiceClient(conn)
	c.BlobStorage = pb.NewBlobStorageServiceClient(conn)
	c.Catalog = pb.NewCatalogServiceClient(conn)
	c.Certificates = pb.NewCertificateServiceClient(conn)
	c.Control = pb.NewControlPlaneServiceClient(conn)
	c.Data = pb.NewDataServiceClient(conn)
	c.Keys = pb.NewKeyServiceClient(conn)
	c.Logs = pb.NewLogServiceClient(conn)
	c.Modules = pb.NewModuleServiceClient(conn)
	c.Operator = pb.NewOperatorServiceClient(conn)
	c.Providers = pb.NewProviderServiceClient(conn)
	c.Schedules = pb.NewScheduleServiceClient(conn)
	c.Secrets = pb.NewSecretServiceClient(conn)
	c.Trials = pb.NewTrialServiceClient(conn)
}

// prepare asks the user the questions that precede a call, including those of ssh. Call it before
// a time limit begins.
func (c *Client) prepare(ctx context.Context) error {
	if err := c.chosen(); err != nil || len(c.To.SSH) == 0 {
		return err
	}
	_, err := c.conn.get(ctx)
	return err
}

// Conn returns the connection for another package. It first asks the questions that precede a call.
func (c *Client) Conn() (grpc.ClientConnInterface, error) {
	return c.calls, c.prepare(c.Context.Context)
}

// Close closes the connection.
func (c *Client) Close() error { return c.conn.Close() }

// correlated returns a context with the correlation id under which logs and events record the
// request.
func (c *Client) correlated(ctx context.Context) (context.Context, error) {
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
func (c *Client) hinted(err error) error {
	if rpc.CodeOf(err) == rpc.CommunicationFailure && c.conn.reached() {
		return err
	}
	return c.To.Advise(err)
}

// OnlyIDs reports whether the user wants nothing but ids. JSON contains them anyway.
func (c *Client) OnlyIDs() bool { return c.Bool("quiet") && !c.IO.JSON }

// Patient returns a client that outwaits the loss of a host, unless the user has set a limit. To
// notice a frozen node, to change to another one and to elect a leader may take longer than the
// default.
func (c *Client) Patient() *Client {
	patient := *c
	if !c.IsSet("timeout") {
		patient.Timeout = max(c.Timeout, outageTimeout)
	}
	return &patient
}

// AllowForData gives a call the time to copy or read all data, unless the user has set a limit.
func (c *Client) AllowForData() {
	if !c.IsSet("timeout") {
		c.Timeout = time.Hour
	}
}

// WriteFile is like [localfile.Save]. It asks its questions first, while Ctrl-C still ends the
// command.
func (c *Client) WriteFile(
	ctx context.Context, name string, write func(context.Context, *localfile.Output) error,
) (*localfile.Output, error) {
	if err := c.prepare(ctx); err != nil {
		return nil, err
	}
	return localfile.Save(ctx, c.IO, name, write)
}
