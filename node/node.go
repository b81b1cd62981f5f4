package node

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane"
	"github.com/wasmatrix/wasmatrix/controlplane/access"
	"github.com/wasmatrix/wasmatrix/controlplane/alert"
	"github.com/wasmatrix/wasmatrix/controlplane/mirror"
	"github.com/wasmatrix/wasmatrix/controlplane/notify"
	"github.com/wasmatrix/wasmatrix/ingress"
	"github.com/wasmatrix/wasmatrix/ingress/autodns"
	"github.com/wasmatrix/wasmatrix/ingress/autotls"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/logging"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	"github.com/wasmatrix/wasmatrix/logging/tracing/otlp"
	"github.com/wasmatrix/wasmatrix/operator"
	"github.com/wasmatrix/wasmatrix/operator/blobstorage"
	"github.com/wasmatrix/wasmatrix/operator/data"
	"github.com/wasmatrix/wasmatrix/operator/disk"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/provider"
	"github.com/wasmatrix/wasmatrix/provider/guard"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
	"github.com/wasmatrix/wasmatrix/runtime"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/messaging/mesh"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/web"
)

// node is a running node with its parts.
type node struct {
	cfg          Config
	reserved     *os.File                // locks the data directory
	cores        int                     // before processors are added for guests
	id           string                  // from the data directory
	ip           string                  // under which others reach the node
	registration *pb.Node                // without the settings in tuned
	tuned        atomic.Pointer[Tunable] // the current values of the settings that can change
	retuned      chan struct{}           // has a token when the leader must be told of a change
	joined       chan struct{}           // closed when the leader has registered the node

	admission access.Admission
	identity  *identity.Keeper // nil without authentication
	access    *access.Server   // nil without authentication
	audit     *access.AuditLog // nil without authentication

	clock    *clock.Clock
	metrics  *prometheus.Registry
	port     *rpc.Port
	peers    *rpc.Peers
	conn     grpc.ClientConnInterface     // to this node's own server, which forwards to the leader
	self     pb.ControlPlaneServiceClient // on conn
	stray    *strayCheck
	store    *modulestore.Store
	budget   *disk.Budget
	copySize atomic.Pointer[pb.CopySize] // nil until it is measured
	ownBytes atomic.Pointer[int64]       // what the data directory takes of its disk
	memory   *ram.Budget
	logbook  *logbook.Book
	engine   *runtime.Engine
	agent    *agent.Agent
	fsm      *raftfsm.FSM
	cluster  *cluster.Cluster
	control  *controlplane.Server
	operator *operator.Service
	data     *data.Service
	alerts   *alert.Service
	backups  *backup.Service
	server   *grpc.Server
	web      *web.Server
	ingress  *ingress.Server
	dns      *autodns.Keeper
	public   net.Listener    // for the ingress; nil without one
	passed   *rpc.RaftStream // HTTP requests from other nodes

	plain        []net.Listener  // for plain HTTP next to HTTPS
	certificates *autotls.Keeper // nil without ACME
	issuer       *autotls.Issuer // nil without ACME

	messages  *mesh.Mesh
	clients   *mesh.Clients // nil without authentication
	replicas  *replica.Group
	databases *sqlreplica.Group
	blobs     *blobreplica.Engine
	contents  *blobstorage.Service
	providers *provider.Host
	guard     *guard.Guard
	mirror    *mirror.Mirror // nil without etcd
	traces    *otlp.Provider // nil without tracing
	notifier  *notify.Notifier
}

// Run runs a node until ctx ends. Then the node leaves the cluster: it moves its instances to other
// nodes, transfers leadership and vote, and announces by gossip that it left. Run returns early if
// a part fails.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if cfg.Logging == nil {
		cfg.Logging = logging.Discard()
	}
	if cfg.Log == nil {
		cfg.Log = cfg.Logging.Logger()
	}
	n, err := build(ctx, cfg)
	if err != nil {
		return advised(err)
	}
	return advised(errors.Join(n.run(ctx), n.close()))
}

// run starts the parts, waits for ctx or a failure, and stops them.
func (n *node) run(ctx context.Context) error {
	parts := newParts(ctx, n.cfg.Log)
	defer parts.stopAll()
	if err := n.cluster.Start(ctx); err != nil { // the other parts need to know the leader
		return err
	}
	parts.start("size of the copy", n.measureCopy)
	parts.start("logbook", n.logbook.Run)
	parts.start("http", n.web.Run)
	parts.start("rpc port", n.port.Run)
	parts.start("grpc", n.serveGRPC)
	parts.start("socket", n.serveSocket)
	parts.start("cluster", closing(n.cluster.Run, n.cluster))
	if n.access != nil {
		parts.start("access", n.access.Run)
	}
	parts.start("messages", n.messages.Run)
	if n.clients != nil {
		parts.start("NATS clients", func(ctx context.Context) error { return n.clients.Run(ctx, n.cfg.Bind, n.cfg.NATSPort) })
	}
	parts.start("replicas", closing(n.replicas.Run, n.replicas))
	parts.start("databases", closing(n.databases.Run, n.databases))
	parts.start("blobs", n.blobs.Run)
	parts.start("storage of blobs", n.contents.Run)
	parts.start("providers", n.runProviders)
	parts.start("requests of other nodes", func(ctx context.Context) error { return n.ingress.RunForNodes(ctx, n.passed) })
	parts.start("objects", n.agent.RunObjects)
	parts.start("agent", n.agent.Run)
	parts.start("control plane", n.control.Run)
	if n.public != nil {
		parts.start("ingress", func(ctx context.Context) error { return n.ingress.Run(ctx, n.public, n.plain...) })
	}
	parts.start("DNS records", n.dns.Run)
	if n.issuer != nil {
		parts.start("certificates", n.certificates.Run)
		parts.start("issuer", n.issuer.Run)
	}
	if n.mirror != nil {
		parts.start("mirror", n.mirror.Run)
	}
	parts.start("operator", n.operator.Run)
	parts.start("backups", n.backups.Run)
	parts.start("notifier", n.notifier.Run)
	parts.start("alerts", n.alerts.Run)
	parts.start("contact", func(ctx context.Context) error { return keepContact(ctx, n.agent, n.self, n.cfg.Log) })
	parts.start("links", n.probeLinks)
	parts.start("scores", n.keepScores)
	parts.start("tidying", func(ctx context.Context) error { return tidy(ctx, n.cfg, n.store, n.engine, n.budget.ForCode()) })
	parts.start("reach of histories", n.measureHistories)
	parts.start("histories", histories{n.budget, n.fsm, n.replicas, n.databases, n.blobs, n.cfg.Log}.run)
	parts.start("heap limit", func(ctx context.Context) error { return limitHeap(ctx, n.memory) })
	if os.Getenv("GOGC") == "" {
		allowed := func() uint64 { return allowedGarbage(n.tuned.Load().MaxMemory, n.cfg.snapshotCopy().exists()) }
		parts.start("garbage collector", func(ctx context.Context) error { return tuneGarbage(ctx, allowed) })
	}
	if n.cfg.Pulse.Every > 0 {
		parts.start("pulse", selfCheck{n.cfg.Pulse, n.conn, n.cluster, n.agent, n.cfg.Log}.run)
	}
	parts.start("registration", n.register)
	parts.start("changes", n.followChanges)
	parts.start("bootstrap", func(ctx context.Context) error { return n.bootstrap(ctx, n.joined) })
	select {
	case err := <-parts.failed:
		return err
	case <-ctx.Done():
	}
	d := departure{n.id, n.self, n.web, n.agent, n.cluster, n.replicas, n.databases, n.cfg.Log}
	within := n.tuned.Load().DrainTimeout
	runsWithin, awaitRuns := n.agent.EndSchedules()
	if n.cfg.Development || n.ingress.Closed() { // a developer wants the prompt back, and a removed node has no data
		runsWithin = 0
	} else if runsWithin > 0 {
		runsWithin = max(runsWithin, within)
	}
	if n.cfg.Pulse.Every > 0 {
		n.cfg.Pulse.Leaving(runsWithin + within)
	}
	parts.stop("bootstrap")
	parts.stop("registration") // otherwise it would register the node again
	if runsWithin > 0 {
		d.finishRuns(context.WithoutCancel(ctx), awaitRuns, within)
	}
	if n.ingress.Closed() { // the node is removed, so nobody answers its calls
		within = min(within, leaveReserve)
	}
	d.leave(context.WithoutCancel(ctx), within)
	return nil
}

// closing runs a Raft group, and closes it while its port is still open.
func closing(run func(context.Context) error, group io.Closer) func(context.Context) error {
	return func(ctx context.Context) error { return errors.Join(run(ctx), group.Close()) }
}

// rpcAddr returns a node's gRPC address from gossip, or "" if it is unknown.
func (n *node) rpcAddr(nodeID string) string {
	m, _ := n.cluster.Member(nodeID)
	return m.RPCAddr
}

// isNode reports whether a connection to this address would reach a node.
func (n *node) isNode(to netip.AddrPort) bool { return n.cluster.HasAddr(to.Addr()) }

// runProviders restores the providers from before a restart, and runs them until ctx ends.
func (n *node) runProviders(ctx context.Context) error {
	defer n.providers.Close()
	if err := n.providers.Start(); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (n *node) serveGRPC(ctx context.Context) error {
	stop := context.AfterFunc(ctx, n.server.Stop)
	defer stop()
	return n.server.Serve(n.port.GRPC())
}

// serveSocket serves the command line on this host. Without the socket, commands need --addr.
func (n *node) serveSocket(ctx context.Context) error {
	ln, err := rpc.ListenSocket(rpc.SocketPath(n.cfg.DataDir))
	if err != nil { // some file systems have no sockets
		n.cfg.Log.WarnContext(ctx, "commands on this host need --addr, because the node's socket can't be created", "err", err)
		<-ctx.Done()
		return nil
	}
	stop := context.AfterFunc(ctx, func() { _ = ln.Close() })
	defer stop()
	if err := n.server.Serve(ln); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// close closes everything that build opened.
func (n *node) close() error {
	var errs []error
	if n.cluster != nil {
		errs = append(errs, n.cluster.Close())
	}
	if n.engine != nil {
		errs = append(errs, n.engine.Close(context.Background()))
	}
	if n.port != nil {
		errs = append(errs, n.port.Close())
	}
	if n.web != nil {
		errs = append(errs, n.web.Close())
	}
	if n.public != nil {
		_ = n.public.Close() // usually closed already
	}
	for _, ln := range n.plain {
		_ = ln.Close() // usually closed already
	}
	if n.peers != nil {
		errs = append(errs, n.peers.Close())
	}
	if n.audit != nil {
		errs = append(errs, n.audit.Close())
	}
	closeTraces(n.cfg.Log, n.traces)
	if n.reserved != nil {
		errs = append(errs, n.reserved.Close())
	}
	return errors.Join(errs...)
}
