package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	goruntime "runtime"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/agent/crashlog"
	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane"
	"github.com/wasmatrix/wasmatrix/controlplane/access"
	"github.com/wasmatrix/wasmatrix/controlplane/mirror"
	"github.com/wasmatrix/wasmatrix/controlplane/notify"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/ingress/autotls"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	"github.com/wasmatrix/wasmatrix/operator"
	"github.com/wasmatrix/wasmatrix/operator/data"
	"github.com/wasmatrix/wasmatrix/operator/disk"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/provider"
	"github.com/wasmatrix/wasmatrix/provider/guard"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/messaging"
	"github.com/wasmatrix/wasmatrix/store/messaging/mesh"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/spool"
	"github.com/wasmatrix/wasmatrix/web"
)

// Limits of open TCP connections to the gossip port. Nodes need few of them, and only for moments.
const (
	maxGossipPerAddr = 512
	maxGossip        = 4096
)

// compiledDir is the directory for compiled code, in the data directory.
const compiledDir = "compiled"

// build opens files and ports, and creates the parts, each after those that it needs. It starts
// nothing.
func build(ctx context.Context, cfg Config) (n *node, err error) {
	cfg.Log = cfg.Log.With("node", cfg.NodeName)
	n = &node{cfg: cfg, metrics: prometheus.NewRegistry(), retuned: make(chan struct{}, 1), fsm: raftfsm.New()}
	n.joined, n.clock = make(chan struct{}), clock.New()
	n.cores = goruntime.GOMAXPROCS(0) // before processors are added for guests
	n.tuned.Store(&cfg.Tunable)
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	for _, step := range []func(context.Context) error{
		n.openDataDir,
		n.openIdentity,
		n.openObservation,
		n.openPort,
		n.openRuntime,
		n.openLogbook,
		n.openCluster,
		n.openMessages,
		n.openProviders,
		n.openAgent,
		n.openIngress,
		n.openDNS,
		n.openAutoTLS,
		n.openBackups,
		n.openControlPlane,
		n.openAlerts,
		n.openServer,
		n.openWeb,
	} {
		if err := step(ctx); err != nil {
			return n, err
		}
	}
	return n, nil
}

// openDataDir reserves the data directory for this process.
func (n *node) openDataDir(context.Context) (err error) {
	if err := atomicfile.MkdirAll(n.cfg.DataDir); err != nil {
		return fmt.Errorf("create --data-dir: %w", err)
	}
	if err := makePrivate(n.cfg.DataDir, n.cfg.Log); err != nil {
		return err
	}
	if n.reserved, err = reserve(n.cfg.DataDir); err != nil {
		return err
	}
	if err := claimFormat(n.cfg.DataDir); err != nil {
		return err
	}
	n.id, err = nodeID(n.cfg.DataDir)
	return err
}

// openIdentity finds the node's address, and gets its certificate if necessary.
func (n *node) openIdentity(ctx context.Context) (err error) {
	if n.ip, err = n.cfg.advertised(); err != nil {
		return err
	}
	n.cfg.Join = n.cfg.seeds()
	if n.admission, err = admit(ctx, n.cfg, n.id, n.ip); err != nil {
		return err
	}
	n.identity = n.admission.Identity
	n.peers = rpc.NewPeers(n.identity)
	n.registration = &pb.Node{
		NodeId: n.id, Name: n.cfg.NodeName, Version: n.cfg.Version, Protocol: cluster.Protocol,
		GossipAddr: n.addr(n.cfg.GossipPort), RpcAddr: n.addr(n.cfg.RPCPort), HttpAddr: n.addr(n.cfg.HTTPPort),
		State:        pb.NodeState_NODE_STATE_ACTIVE,
		Capabilities: append(capability.Types(), feature.Names()...),
	}
	if quickjs.Used != quickjs.Older {
		n.registration.Capabilities = append(n.registration.Capabilities, quickjs.Feature)
	}
	return nil
}

// addr returns the address at which others reach a port of this node.
func (n *node) addr(port int) string { return net.JoinHostPort(n.ip, strconv.Itoa(port)) }

func (n *node) openObservation(ctx context.Context) error {
	n.traces = openTraces(ctx, n.cfg, n.id)
	n.registerMetrics(n.id)
	return nil
}

// openPort opens the port that gRPC, Raft and the connections between nodes share.
func (n *node) openPort(context.Context) (err error) {
	n.port, err = rpc.Listen(net.JoinHostPort(n.cfg.Bind, strconv.Itoa(n.cfg.RPCPort)), n.identity, n.cfg.Log)
	n.conn = n.peers.Conn(n.id, n.addr(n.cfg.RPCPort))
	n.self = pb.NewControlPlaneServiceClient(n.conn)
	return err
}

func (n *node) openRuntime(ctx context.Context) (err error) {
	dir := n.cfg.DataDir
	if n.store, err = modulestore.Open(filepath.Join(dir, "modules")); err != nil {
		return err
	}
	n.budget = disk.New(dir, func() int64 { return n.store.Usage().Bytes })
	n.store.Room = n.budget.ForRecovery
	if err := n.metrics.Register(n.budget); err != nil {
		return err
	}
	n.memory = ram.New(0)
	n.limitMemory(n.cfg.MaxMemory)
	if err := n.metrics.Register(memoryMetrics{n.memory}); err != nil {
		return err
	}
	n.engine, err = runtime.New(ctx, runtime.Config{
		CacheDir: n.cfg.codeDir(), ScratchDir: filepath.Join(dir, "scratch"), Memory: n.memory,
		DiskFull:        func() bool { return n.budget.NearlyFull() != "" },
		RaiseProcessors: n.cfg.RaiseProcessors, BoundsChecks: n.cfg.BoundsChecks, Log: n.cfg.Log, Registerer: n.metrics,
	})
	return err
}

func (n *node) openLogbook(context.Context) (err error) {
	n.logbook, err = logbook.Open(logbook.Config{
		Dir: filepath.Join(n.cfg.DataDir, "logbook"), Keep: n.cfg.KeepLogs, Spare: n.budget.Spare(disk.Logs),
		Clock: n.clock, Log: n.cfg.Log, Registerer: n.metrics,
	})
	return err
}

// openCluster creates gossip and Raft, and what depends on the identities that they replicate.
func (n *node) openCluster(context.Context) (err error) {
	cfg := n.cfg
	if n.identity != nil {
		cfg.BootstrapExpect = 0 // the founder is known
		if n.admission.By != "" {
			cfg.Join = append(cfg.Join, n.admission.By)
		}
	}
	n.cluster, err = cluster.New(cluster.Config{
		NodeID: n.id, NodeName: cfg.NodeName, Version: cfg.Version, DataDir: cfg.DataDir,
		Bind: cfg.Bind, Advertise: n.ip, GossipPort: cfg.GossipPort, RPCPort: cfg.RPCPort, HTTPPort: cfg.HTTPPort,
		NATSPort: cfg.NATSPort, NATSRoutePort: cfg.NATSRoutePort,
		Join: cfg.Join, BootstrapExpect: cfg.BootstrapExpect, ClusterName: cfg.ClusterName, Voters: cfg.Voters,
		MinVoters: cfg.MinVoters, Event: n.damageEvent, Size: n.copySizeOf,
		Moving:        func() bool { return n.control.Moving() },
		GossipProfile: cfg.GossipProfile, TimingMultiplier: cfg.TimingMultiplier, Log: cfg.Log, Registerer: n.metrics,
		Identity: n.identity, Founder: n.admission.Founder, Strangers: n.port.Take, Clock: n.clock,
		Hold: (&rpc.Limit{PerAddr: maxGossipPerAddr, Total: maxGossip}).Hold,
	}, n.fsm, func() cluster.StreamLayer { return n.cluster.Screen(n.port.RaftStream(n.addr(cfg.RPCPort))) })
	if err != nil {
		return err
	}
	if n.identity == nil {
		return nil
	}
	n.port.OnForeignNode(n.cluster.NoteForeignCall)
	n.access = access.New(n.identity, n.cluster, n.fsm, n.peers, cfg.secrets(),
		func(e *pb.Event) { n.agent.RecordEvent(e) }, cfg.Log)
	n.audit = access.OpenAuditLog(cfg.DataDir)
	n.port.PassUsersTo(n.access.VoterAddr)
	return nil
}

func (n *node) openMessages(context.Context) (err error) {
	port := n.cfg.NATSPort
	if n.identity != nil {
		port = 0 // clients must sign in first
	}
	n.messages, err = mesh.New(messaging.Config{
		ServerName: n.id, NoClients: port == 0, Listen: n.cfg.Bind, Advertise: n.ip, Log: n.cfg.Log,
		ClientPort: port, RoutePort: n.cfg.NATSRoutePort, RouteTLS: n.identity.BetweenVoters(),
	}, n.cluster, n.port.MessageStream(n.addr(n.cfg.RPCPort)), n.metrics)
	if err == nil && n.access != nil {
		n.clients = mesh.NewClients(n.messages, n.access, n.port.ClientStream(n.addr(n.cfg.RPCPort)))
	}
	return err
}

// openProviders creates the providers, and the replicated keys, databases and blobs.
func (n *node) openProviders(context.Context) (err error) {
	cfg := n.cfg
	if n.replicas, err = replica.New(n.groupConfig("keys", "keys", disk.Keys, n.port.ReplicaStream)); err != nil {
		return err
	}
	n.replicas.Room = n.budget.ForRecovery
	databases := n.groupConfig("databases", "rows", disk.Rows, n.port.DatabaseStream)
	databases.Unfit = func(nodeID string) bool { return n.unfit(nodeID) || n.control.RefusesObjects(nodeID) }
	if n.databases, err = sqlreplica.New(databases); err != nil {
		return err
	}
	n.databases.Memory = n.memory
	n.databases.Now, n.databases.Short, n.databases.Room = n.replicas.Now, n.budget.Filling, n.disks().lend
	n.databases.KeepEarlierResults = func() bool { return feature.EarlierResults.Require(n.fsm.Nodes()...) == nil }
	if err := n.openBlobs(); err != nil {
		return err
	}
	n.guard = guard.New(n.self)
	n.providers = provider.New(provider.Config{
		Allow: n.guard.Allow, Blobs: n.blobsForGuests, VolumeRoom: n.volumeRoom,
		Spools: &spool.Store{Dir: filepath.Join(cfg.DataDir, "scratch"), Room: n.budget.ForResults, Memory: n.memory},
		Keys:   keys{n.replicas}, Databases: n.databases, Memory: n.memory, Registerer: n.metrics,
		NodeID: n.id, NodeName: cfg.NodeName, Path: filepath.Join(cfg.DataDir, "providers"), Log: cfg.Log,
		Open: provider.Engines{NodeName: cfg.NodeName, Messages: n.messages.Dial, IsNode: n.isNode, Log: cfg.Log}.Open,
	}, n.peers)
	n.databases.Quota = n.providers.DatabaseQuota
	return nil
}

func (n *node) disks() disks {
	return disks{n.budget, n.id, n.cluster, func(id string) *pb.NodeVitals { return n.control.Vitals(id) }}
}

// groupConfig configures a Raft group with its directory, what guests store in it, and its
// connections.
func (n *node) groupConfig(dir, data string, past disk.History, stream func(addr string) *rpc.RaftStream) replica.Config {
	return replica.Config{
		NodeID: n.id, Dir: filepath.Join(n.cfg.DataDir, dir), TimingMultiplier: n.cfg.TimingMultiplier,
		OpenStream: func() replica.StreamLayer { return n.cluster.Screen(stream(n.addr(n.cfg.RPCPort))) }, Addr: n.rpcAddr,
		Full: n.disks().votersFull(data), Spare: n.budget.Spare(past), Unsaved: n.unsaved, Cramped: n.disks().cramped,
		Missing: func(voters []string) string { return n.control.Missing(voters) }, Event: n.damageEvent, TooSmall: n.cluster.TooSmall,
		Stuck: n.cluster.Disk().Report, Probed: n.cluster.Disk().Probed,
		Unfit: n.unfit, Previews: n.previews, Log: n.cfg.Log, Registerer: n.metrics,
		Judge: n.cluster.Judge, Barred: n.cluster.Barred, Aside: n.cluster.IsAside, Clock: n.clock,
	}
}

// unfit reports whether a node shouldn't lead the keys or the databases. Their leaders decide what
// has expired, and SQL's date functions read the leader's clock.
func (n *node) unfit(nodeID string) bool {
	return n.sick(nodeID) || n.clock.Outvoted(nodeID, n.id, clock.Tolerance)
}

// sick is [cluster.Member.Sick] for the node with an id.
func (n *node) sick(nodeID string) bool {
	m, _ := n.cluster.Member(nodeID)
	return m.Sick()
}

func (n *node) openAgent(ctx context.Context) (err error) {
	limits := n.limits(&n.cfg.Tunable)
	var crashes crashlog.Log
	if n.cfg.RecordCrashes {
		if crashes, err = crashlog.Open(filepath.Join(n.cfg.DataDir, "crashes"), n.cfg.Log); err != nil {
			n.cfg.Log.WarnContext(ctx, "failed to open the reports of crashes; a guest that crashes this node may do so again",
				"err", err)
		}
	}
	n.agent, err = agent.New(agent.Config{
		Providers: n.providers, Crashes: crashes, Logbook: n.logbook, Clock: n.clock,
		NodeID: n.id, NodeName: n.cfg.NodeName, JournalDir: filepath.Join(n.cfg.DataDir, "journal"),
		MaxInstances: limits.Instances, MaxMemory: limits.Memory, MaxCPU: limits.CPU,
		Process: n.process, Requests: n.requests, OnLeader: n.cluster.SetLeaderHint, Foreign: n.isForeignLeader, Log: n.cfg.Log,
		Registerer: n.metrics, Tracer: n.traces.Tracer(),
		Cluster: objectCluster{n.databases, n}, SpecsOf: n.specsOf,
		Trials: agent.Trials{Overlay: n.providers.Overlay, Migrate: data.TryMigration},
	}, n.engine, n.store, n.peers, voters{n.cluster})
	return err
}

// openControlPlane creates what works while this node leads.
func (n *node) openControlPlane(context.Context) (err error) {
	cfg := n.cfg
	n.stray = &strayCheck{
		cluster: n.cluster, fsm: n.fsm, agent: n.agent, replicas: n.replicas, databases: n.databases, insecure: n.identity == nil,
	}
	n.stray.replayed.Store(n.cluster.ClusterID() == "") // there is no log yet
	n.control = controlplane.New(controlplane.Config{
		NodeID: n.id, NodeName: cfg.NodeName, RPCAddr: n.addr(cfg.RPCPort), Version: cfg.Version, Authenticated: n.identity != nil,
		NodeLossGrace: cfg.NodeLossGrace, CopiesPath: filepath.Join(cfg.DataDir, "copies"),
		ClaimsPath: filepath.Join(cfg.DataDir, "claims"), Certificates: n.describeCertificates, Backup: n.backups.Status,
		AdaptClone:  restore.AdaptClone,
		BlobStorage: n.contents.Status,
		HistoryTime: n.replicas.Now, Logbook: n.logbook, ObjectHosts: objectCluster{n.databases, n}.Voters, DataLeader: n.dataLeader,
		Links: n.cluster.LinkFaults, ProbeFailed: n.cluster.ProbeFailed, ConfiguredAt: n.cluster.ConfiguredAt,
		FlushDNS: n.dns.Flush, Clock: n.clock,
		Reported: func() problem.List { return n.alerts.Reported() },
		Warnings: n.warnings, Data: func(ctx context.Context) (problem.Data, error) { return n.data.Survey(ctx) },
		Restoring: func() error { return n.operator.Restoring() }, SpareNodes: func() []string { return n.operator.SpareNodes() },
		Standbys: n.cluster.Standbys, DataCopies: func() ([]*pb.DataCopies, problem.List) { return n.operator.Copies() },
		Log: cfg.Log, Registerer: n.metrics, Tracer: n.traces.Tracer(),
	}, n.cluster, n.fsm, n.peers, n.agent)
	if len(cfg.Etcd.Endpoints) > 0 {
		n.mirror, err = mirror.New(mirror.Config{Etcd: cfg.Etcd, Log: cfg.Log, Registerer: n.metrics}, n.cluster, n.fsm)
		if err != nil {
			return err
		}
	}
	n.notifier, err = notify.New(notify.Config{
		Webhooks: cfg.EventWebhooks, Messages: n.messages.OfNode, Version: cfg.Version, Log: cfg.Log, Registerer: n.metrics,
		Speaks: n.control.Speaks,
	}, n.cluster, n.control.Events())
	return err
}

// openServer creates the gRPC server with all services.
func (n *node) openServer(context.Context) error {
	cfg := n.cfg
	n.server = rpc.NewServer(rpc.ServerConfig{
		Log: cfg.Log, Leader: leader{n.cluster, n.control}, Peers: n.peers, LinkFault: n.cluster.Links().Fault,
		Ready: n.servesControlPlane, Registerer: n.metrics, Tracer: n.traces.Tracer(), Access: n.callers(),
	})
	operators := operator.Config{
		Keys: n.replicas, Databases: n.databases, Blobs: n.blobs, Drain: n.control.DrainNode, Event: n.agent.RecordEvent,
		NodeID: n.id, NodeName: cfg.NodeName, Version: cfg.Version, DataDir: cfg.DataDir, Log: cfg.Log,
		Logging: cfg.Logging, Stray: n.stray.check, Bootstrapping: cfg.snapshotCopy().exists, Size: n.copySizeOf,
		Sources: bugReport{cfg.Settings, n.metrics, pb.NewNodeAgentServiceClient(n.conn)}.sources(),
	}
	if n.access != nil {
		n.access.Register(n.server)
		operators.Access = n.access
	}
	n.agent.Register(n.server)
	n.control.Register(n.server)
	n.ingress.Register(n.server)
	autotls.Register(n.server, n.certificates, n.issuer)
	n.backups.Register(n.server)
	n.blobs.Register(n.server)
	pb.RegisterBlobStorageServiceServer(n.server, n.contents)
	pb.RegisterAlertServiceServer(n.server, n.alerts)
	pb.RegisterDNSServiceServer(n.server, n.dns)
	n.data = n.dataService()
	n.data.Register(n.server)
	n.operator = operator.New(operators, n.cluster, n.fsm, n.peers)
	n.operator.Register(n.server)
	return n.metrics.Register(n.operator)
}

// openWeb opens the port for the status page, the JSON API and metrics.
func (n *node) openWeb(context.Context) error {
	console, err := n.console()
	if err != nil {
		return err
	}
	n.web = web.New(web.Config{
		Addr:         net.JoinHostPort(n.cfg.Bind, strconv.Itoa(n.cfg.HTTPPort)),
		Stray:        n.stray.check,
		ControlPlane: n.self, Providers: pb.NewProviderServiceClient(n.conn), Apps: pb.NewAppServiceClient(n.conn),
		Gatherer: n.metrics, Data: pb.NewDataServiceClient(n.conn), Registerer: n.metrics, Tracer: n.traces.Tracer(),
		NodeName: n.cfg.NodeName, Version: n.cfg.Version, Log: n.cfg.Log, Session: n.webSession(), Secure: n.webSecurity(),
		Current: n.operator.Ready, Blobs: pb.NewBlobServiceClient(n.conn), Logs: pb.NewLogServiceClient(n.conn), Console: console,
		Peers: n.webPeers,
	})
	return n.web.Listen()
}
