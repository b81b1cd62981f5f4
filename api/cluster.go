package api

import (
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Member is a node of the cluster.
type Member struct {
	NodeID     string            `json:"node_id"`
	Name       string            `json:"name"`
	GossipAddr string            `json:"gossip_addr"`
	RPCAddr    string            `json:"rpc_addr"`
	HTTPAddr   string            `json:"http_addr"`
	Role       string            `json:"role"`
	State      string            `json:"state"`
	Instances  uint32            `json:"instances"`
	Labels     map[string]string `json:"labels"`
	Version    string            `json:"version"`

	// Memory that is reserved or planned for its instances.
	CommittedMemoryBytes uint64 `json:"committed_memory_bytes"`
	// Sum of the CPU shares of its instances, in thousandths of a core.
	CommittedCPUMillicores uint32 `json:"committed_cpu_millicores"`
	// Limits for the number, memory and CPU shares of its instances.
	MaxInstances     uint32 `json:"max_instances"`
	MaxMemoryBytes   uint64 `json:"max_memory_bytes"`
	MaxCPUMillicores uint32 `json:"max_cpu_millicores"`
	// Null if the node hasn't reported for a while.
	Vitals *Vitals `json:"vitals"`
	// Null if the node hasn't reported it.
	Disk *Disk `json:"disk"`
	// Where it receives the requests of visitors.
	Ingress Ingress `json:"ingress"`
}

// FromMember converts a member.
func FromMember(m *pb.Member) Member {
	return Member{
		NodeID:                 m.GetNodeId(),
		Name:                   m.GetName(),
		GossipAddr:             m.GetGossipAddr(),
		RPCAddr:                m.GetRpcAddr(),
		HTTPAddr:               m.GetHttpAddr(),
		Role:                   m.GetRole(),
		State:                  m.GetState(),
		Instances:              m.GetInstances(),
		Labels:                 notNil(m.GetLabels()),
		Version:                m.GetVersion(),
		CommittedMemoryBytes:   m.GetCommittedMemoryBytes(),
		CommittedCPUMillicores: m.GetCommittedCpuMillicores(),
		MaxInstances:           m.GetLimits().GetMaxInstances(),
		MaxMemoryBytes:         m.GetLimits().GetMaxMemoryBytes(),
		MaxCPUMillicores:       m.GetLimits().GetMaxCpuMillicores(),
		Vitals:                 fromVitals(m.GetVitals()),
		Disk:                   fromDisk(m.GetName(), m.GetVitals().GetDisk()),
		Ingress:                IngressOf(m),
	}
}

// FromMembers converts members. The result is never nil.
func FromMembers(all []*pb.Member) []Member {
	shapes := make([]Member, 0, len(all))
	for _, m := range all {
		shapes = append(shapes, FromMember(m))
	}
	return shapes
}

// Status is the status of the cluster.
type Status struct {
	ClusterID    string            `json:"cluster_id"`
	Leader       Leader            `json:"leader"`
	Term         uint64            `json:"term"`
	Recovering   bool              `json:"recovering"`
	MissingNodes []string          `json:"missing_nodes"`
	Voters       []string          `json:"voters"`
	Members      MemberCounts      `json:"members"`
	Instances    map[string]uint32 `json:"instances"`
	Version      string            `json:"version"`

	// Name given by --cluster-name when the cluster was founded.
	ClusterName string `json:"cluster_name"`
	// What an operator should change, for people to read.
	Warnings []string `json:"warnings"`
	// Null if there is a leader.
	Copy *Copy `json:"copy"`
	// The copies of the metadata, the keys and the databases. Empty without a leader.
	Copies []DataCopies `json:"copies"`
	// Null without a leader.
	Backup *Backup `json:"backup"`
	// Null without a leader, and while the contents of blobs are only on the disks.
	BlobStorage *BlobStorage `json:"blob_storage"`
	// Those of the live voters, the fullest first.
	Disks []Disk `json:"disks"`
	// That of the live nodes, the fullest first.
	Memory []NodeMemory `json:"memory"`
	// The open problems, the worst first. They include the warnings.
	Problems []Problem `json:"problems"`
}

// Leader identifies the leader.
type Leader struct {
	NodeID string `json:"node_id"`
	Name   string `json:"name"`
}

// MemberCounts counts members by state. Draining and suspected nodes count as alive.
type MemberCounts struct {
	Alive uint32 `json:"alive"`
	Dead  uint32 `json:"dead"`
	Left  uint32 `json:"left"`
}

// FromStatus converts the cluster's status.
func FromStatus(s *pb.GetClusterStatusResponse) Status {
	instances := s.GetInstances()
	if instances == nil {
		instances = map[string]uint32{}
	}
	members := s.GetMembers()
	var backup *Backup
	if s.GetBackup() != nil {
		backup = new(FromBackup(s.GetBackup()))
	}
	return Status{
		ClusterID:    s.GetClusterId(),
		Leader:       Leader{NodeID: s.GetLeaderId(), Name: s.GetLeaderName()},
		Term:         s.GetTerm(),
		Recovering:   s.GetRecovering(),
		MissingNodes: append([]string{}, s.GetMissingNodes()...),
		Voters:       append([]string{}, s.GetVoters()...),
		Members: MemberCounts{
			Alive: members["alive"] + members["suspect"] + members["draining"],
			Dead:  members["dead"],
			Left:  members["left"],
		},
		Instances: instances,
		Version:   s.GetVersion(),

		ClusterName: s.GetClusterName(),
		Warnings:    append([]string{}, s.GetWarnings()...),
		Copy:        FromCopy(s.GetCopy()),
		Copies:      fromDataCopies(s.GetCopies()),
		Backup:      backup,
		BlobStorage: FromBlobStorage(s.GetBlobStorage()),
		Disks:       fromDisks(s.GetDisks()),
		Memory:      fromMemories(s.GetMemoryBudgets()),
		Problems:    FromProblems(s.GetProblems().GetAll()),
	}
}

// Event is an event in the cluster.
type Event struct {
	Time       *time.Time        `json:"time"`
	Type       string            `json:"type"`
	NodeID     string            `json:"node_id"`
	InstanceID string            `json:"instance_id"`
	Name       string            `json:"name"`
	Details    map[string]string `json:"details"`

	EventID string `json:"event_id"`
}

// FromEvent converts an event.
func FromEvent(e *pb.Event) Event {
	return Event{
		Time:       timeOf(e.GetTime()),
		Type:       e.GetType(),
		NodeID:     e.GetNodeId(),
		InstanceID: e.GetInstanceId(),
		Name:       e.GetName(),
		Details:    notNil(e.GetDetails()),
		EventID:    e.GetEventId(),
	}
}

// LogEntry is a line of an instance's output, or a part of a very long line.
type LogEntry struct {
	Time *time.Time `json:"time"`
	// "stdout", "stderr", or "wasmatrix" for messages of the agent.
	Stream string `json:"stream"`
	// Invalid UTF-8 is replaced. The text output of `logs` contains the original bytes.
	Line string `json:"line"`
	Seq  uint64 `json:"seq"`
	// When the scheduled run that wrote it was due.
	RunDueAt *time.Time `json:"run_due_at,omitempty"`
	// The X-Request-Id of the HTTP request whose guest wrote it.
	RequestID string `json:"request_id,omitempty"`
}

// FromLogEntry converts a piece of output.
func FromLogEntry(e *pb.LogEntry) LogEntry {
	return LogEntry{Time: timeOf(e.GetTime()), Stream: e.GetStream(), Line: string(e.GetLine()), Seq: e.GetSeq(),
		RunDueAt: timeOf(e.GetRunDueAt()), RequestID: e.GetRequestId()}
}

// Module is a module stored in the cluster.
type Module struct {
	ModuleHash string     `json:"module_hash"`
	SizeBytes  uint64     `json:"size_bytes"`
	StoredAt   *time.Time `json:"stored_at"`
	// Kind is module, handler, component or files. It is empty if no node has the module.
	Kind string `json:"kind"`
	// Imports and Exports are those of a component.
	Imports []string `json:"imports,omitempty"`
	Exports []string `json:"exports,omitempty"`
	// Names of the nodes that store it. Empty if instances need the module but no node has it.
	Nodes []string `json:"nodes"`
	// Instances of the module including ended ones, and live instances.
	Instances     uint32 `json:"instances"`
	LiveInstances uint32 `json:"live_instances"`
}

// FromModule converts a module.
func FromModule(m *pb.CatalogModule) Module {
	return Module{
		ModuleHash:    m.GetModule().GetModuleHash(),
		SizeBytes:     m.GetModule().GetSizeBytes(),
		StoredAt:      timeOf(m.GetModule().GetStoredAt()),
		Kind:          m.GetModule().GetKind(),
		Imports:       m.GetModule().GetImports(),
		Exports:       m.GetModule().GetExports(),
		Nodes:         append([]string{}, m.GetNodeNames()...),
		Instances:     m.GetInstances(),
		LiveInstances: m.GetLiveInstances(),
	}
}
