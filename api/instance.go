package api

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Instance is an instance of a module.
type Instance struct {
	InstanceID    string        `json:"instance_id"`
	Name          string        `json:"name"`
	NodeID        string        `json:"node_id"`
	NodeName      string        `json:"node_name"`
	ModuleHash    string        `json:"module_hash"`
	Status        string        `json:"status"`
	RestartPolicy RestartPolicy `json:"restart_policy"`
	Capabilities  []Capability  `json:"capabilities"`
	Durability    string        `json:"durability"`
	CreatedAt     *time.Time    `json:"created_at"`
	StartedAt     *time.Time    `json:"started_at"`
	FinishedAt    *time.Time    `json:"finished_at"`
	Restarts      uint32        `json:"restarts"`
	Generation    uint64        `json:"generation"`
	ExitCode      *int32        `json:"exit_code"`
	LastError     string        `json:"last_error"`

	// The image from which the module was pulled, with its digest; empty if there is none.
	Image string `json:"image"`

	// Start options. The environment is omitted because it often contains secrets.
	Args             []string          `json:"args"`
	MemoryLimitBytes uint64            `json:"memory_limit_bytes"`
	Constraints      map[string]string `json:"constraints"`
	// The names of secrets, by environment variable.
	Secrets map[string]string `json:"secrets"`
	// Packed directories in its file system, and how much it may write.
	Files             []Files `json:"files"`
	ScratchLimitBytes uint64  `json:"scratch_limit_bytes"`
	// Whether it runs as a process, the path of its volume or "", and the quota of that.
	Process     bool   `json:"process"`
	Volume      string `json:"volume"`
	VolumeBytes uint64 `json:"volume_bytes"`
	// Whether the process can change the shipped files that lie in its volume.
	WritableFiles bool `json:"writable_files"`
	// The SQLite file that is the app's own database; empty unless it was chosen.
	DatabaseFile string `json:"database_file"`
	// Whether the process continues while its commits are stored.
	EarlyCommits bool `json:"early_commits"`
	// The classes of Durable Objects that it may call, by binding.
	Objects map[string]string `json:"objects"`
	// The HTTP requests that it serves.
	HTTP []HTTPRoute `json:"http"`
	// Whether a guest answers one request after another.
	HTTPReuse bool   `json:"http_reuse"`
	HTTPCheck string `json:"http_check"`
	// Time limit to listen and to pass that check, or 0 for the defaults.
	StartTimeoutSeconds float64 `json:"start_timeout_seconds"`
	// Limit for the body of a request, or 0 for the default.
	HTTPMaxBodyBytes uint64 `json:"http_max_body_bytes"`
	// The paths that warm its guests, and why they are not warm; empty if they are.
	Warm    []string `json:"warm"`
	NotWarm string   `json:"not_warm"`
	// Whether ModuleHash is a packed directory whose files are served, and its page for unknown
	// paths.
	Static         bool   `json:"static"`
	StaticFallback string `json:"static_fallback"`
	// The rules of its routes: headers of all responses, the URL to which it redirects, the secret
	// with the passwords, and the requests that a client may send.
	Headers   map[string]string `json:"headers"`
	Redirect  string            `json:"redirect"`
	BasicAuth string            `json:"basic_auth"`
	RateLimit string            `json:"rate_limit"`
	// The ids of instances that were stopped when this one ran, and the module to which a rollback
	// returns.
	Replaces           []string `json:"replaces"`
	PreviousModuleHash string   `json:"previous_module_hash"`
	// Why each request gets a new guest; empty if guests are restored.
	NotRestored string `json:"not_restored"`
	// Other nodes on which its module is compiled, so that it could start there at once. Only queries
	// about one instance return them.
	ReadyNodes []string `json:"ready_nodes"`
	// "keep" or "stop": what happens when its node loses contact with the leader.
	OnPartition string `json:"on_partition"`
	// Reserved CPU share in thousandths of a core, and whether it is also a hard limit.
	CPUMillicores uint32 `json:"cpu_millicores"`
	CPUHard       bool   `json:"cpu_hard"`
	// Total fuel limit, or 0 for no limit.
	Fuel uint64 `json:"fuel"`
	// Time limit for each run, or 0 for no limit.
	RunTimeoutSeconds float64 `json:"run_timeout_seconds"`
	// Time of the next restart. Only set while the status is "restarting".
	RestartAt *time.Time `json:"restart_at"`
	// When a guest runs, such as "30 4 * * *", and what became of that. Empty without a schedule.
	Schedule      string        `json:"schedule"`
	ScheduledRuns ScheduledRuns `json:"scheduled_runs"`
	// The queue or the subject for whose jobs or messages guests run, how many may run at once, and
	// how often a job is tried.
	Queue       string `json:"queue"`
	OnMessage   string `json:"on_message"`
	Concurrency uint32 `json:"concurrency"`
	Attempts    uint32 `json:"attempts"`
	// Resource usage over all restarts and nodes.
	Usage Usage `json:"usage"`
	// If its node can't be reached, Status is "unknown". These are the last status that the node has
	// reported, and for how long it has been silent.
	ReportedStatus string  `json:"reported_status"`
	SilentSeconds  float64 `json:"silent_seconds"`
}

// Usage is the resource usage of an instance. It can be some seconds old.
type Usage struct {
	CPUSeconds float64 `json:"cpu_seconds"`
	// CPU cores used, averaged over the last seconds. At most 1.
	CPUUsedCores float64 `json:"cpu_used_cores"`
	// Executed instructions, roughly.
	Fuel uint64 `json:"fuel"`
	// Current and peak size of the linear memory.
	MemoryBytes     uint64 `json:"memory_bytes"`
	MemoryPeakBytes uint64 `json:"memory_peak_bytes"`
}

// RestartPolicy defines when an ended instance is restarted.
type RestartPolicy struct {
	PolicyType     string  `json:"policy_type"`
	MaxRetries     uint32  `json:"max_retries"`
	BackoffSeconds float64 `json:"backoff_seconds"`
}

// Capability is a capability granted to an instance.
type Capability struct {
	CapabilityID string   `json:"capability_id"`
	ProviderType string   `json:"provider_type"`
	Permissions  []string `json:"permissions"`
}

// Files is a packed directory that is mounted in an instance's file system.
type Files struct {
	Path      string `json:"path"`
	FilesHash string `json:"files_hash"`
}

func fromFiles(mounts []*pb.FileMount) []Files {
	all := make([]Files, 0, len(mounts))
	for _, m := range mounts {
		all = append(all, Files{Path: m.GetPath(), FilesHash: m.GetFilesHash()})
	}
	return all
}

// imageOf returns the image from which the module of a spec was pulled, or "".
func imageOf(spec *pb.InstanceSpec) string {
	if spec.GetOrigin().GetModuleHash() != spec.GetModuleHash() {
		return ""
	}
	return spec.GetOrigin().GetImage()
}

// FromInstance converts an instance.
func FromInstance(i *pb.Instance) Instance {
	spec := i.GetSpec()
	policy := spec.GetRestartPolicy()
	return Instance{
		InstanceID: i.GetInstanceId(),
		Name:       spec.GetName(),
		NodeID:     i.GetNodeId(),
		NodeName:   i.GetNodeName(),
		ModuleHash: spec.GetModuleHash(),
		Image:      imageOf(spec),
		Status:     StatusName(fact.ShownStatus(i)),
		RestartPolicy: RestartPolicy{
			PolicyType:     word(policy.GetPolicyType().String(), "POLICY_TYPE_"),
			MaxRetries:     policy.GetMaxRetries(),
			BackoffSeconds: policy.GetBackoff().AsDuration().Seconds(),
		},
		Capabilities: FromGrants(i.GetGrants()),
		Durability:   word(i.GetDurability().String(), "DURABILITY_"),
		CreatedAt:    timeOf(i.GetCreatedAt()),
		StartedAt:    timeOf(i.GetStartedAt()),
		FinishedAt:   timeOf(i.GetFinishedAt()),
		Restarts:     i.GetRestarts(),
		Generation:   i.GetGeneration(),
		ExitCode:     i.ExitCode,
		LastError:    i.GetLastError(),

		Args:              append([]string{}, spec.GetArgs()...),
		MemoryLimitBytes:  spec.GetMemoryLimitBytes(),
		Constraints:       notNil(spec.GetConstraints()),
		Secrets:           notNil(spec.GetSecrets()),
		Files:             fromFiles(spec.GetFiles()),
		ScratchLimitBytes: spec.GetScratchLimitBytes(),
		HTTP:              fromHTTP(spec.GetHttp()),
		Process:           spec.GetProcess(),
		Volume:            fact.OwnVolume(spec),
		VolumeBytes:       spec.GetVolumeBytes(),
		WritableFiles:     spec.GetWritableFiles(),
		DatabaseFile:      spec.GetDatabaseFile(),
		EarlyCommits:      spec.GetEarlyCommits(),
		Objects:           notNil(spec.GetObjects()),
		HTTPReuse:         spec.GetHttpReuse(),
		HTTPCheck:         spec.GetHttpCheck(),
		Warm:              append([]string{}, spec.GetWarm()...),
		NotWarm:           i.GetNotWarm(),
		Static:            spec.GetStatic(),
		StaticFallback:    spec.GetStaticFallback(),
		Headers:           notNil(spec.GetHeaders()),
		Redirect:          spec.GetRedirect(),
		BasicAuth:         spec.GetBasicAuth(),
		HTTPMaxBodyBytes:  spec.GetHttpMaxBodyBytes(),
		RateLimit:         spec.GetRateLimit(),
		Replaces:          append([]string{}, spec.GetReplaces()...),
		NotRestored:       i.GetNotRestored(),
		ReadyNodes:        append([]string{}, i.GetReadyNodes()...),

		PreviousModuleHash:  spec.GetPrevious().GetModuleHash(),
		StartTimeoutSeconds: spec.GetStartTimeout().AsDuration().Seconds(),

		CPUMillicores:     spec.GetCpuMillicores(),
		CPUHard:           spec.GetCpuHard(),
		Fuel:              spec.GetFuel(),
		RunTimeoutSeconds: spec.GetRunTimeout().AsDuration().Seconds(),
		OnPartition:       onPartition(spec),
		RestartAt:         timeOf(i.GetRestartAt()),
		Schedule:          spec.GetSchedule(),
		ScheduledRuns:     fromScheduledRuns(i.GetScheduledRuns()),
		Usage:             fromUsage(i.GetUsage()),

		Queue: spec.GetQueue(), OnMessage: spec.GetOnMessage(), Concurrency: spec.GetConcurrency(), Attempts: spec.GetAttempts(),

		ReportedStatus: StatusName(i.GetStatus()),
		SilentSeconds:  i.GetSilentFor().AsDuration().Seconds(),
	}
}

func fromUsage(u *pb.Usage) Usage {
	return Usage{
		CPUSeconds: u.GetCpuTime().AsDuration().Seconds(), CPUUsedCores: u.GetCpuUsedCores(), Fuel: u.GetFuel(),
		MemoryBytes: u.GetMemoryBytes(), MemoryPeakBytes: u.GetMemoryPeakBytes(),
	}
}

// FromInstances converts instances. The result is never nil.
func FromInstances(all []*pb.Instance) []Instance {
	shapes := make([]Instance, 0, len(all))
	for _, i := range all {
		shapes = append(shapes, FromInstance(i))
	}
	return shapes
}

// StatusName returns the name of a status, for example "running".
func StatusName(s pb.InstanceStatus) string { return word(s.String(), "INSTANCE_STATUS_") }

// onPartition returns "stop" or "keep".
func onPartition(spec *pb.InstanceSpec) string {
	if fact.StopsOnPartition(spec) {
		return "stop"
	}
	return "keep"
}

// word converts the name of a protobuf enum value to lower case without its prefix.
func word(value, prefix string) string {
	return strings.ToLower(strings.TrimPrefix(value, prefix))
}

// timeOf returns nil for an unset time. It also does so for times that RFC 3339 can't represent, so
// that one node with a wrong clock doesn't break a whole list.
func timeOf(t *timestamppb.Timestamp) *time.Time {
	if !t.IsValid() {
		return nil
	}
	at := t.AsTime()
	return &at
}

func notNil(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}
