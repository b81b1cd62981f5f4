package rig

import (
	"encoding/json"
	"time"
)

// Instance is an instance in the JSON output.
type Instance struct {
	InstanceID    string   `json:"instance_id"`
	Name          string   `json:"name"`
	NodeID        string   `json:"node_id"`
	ReadyNodes    []string `json:"ready_nodes"`
	NodeName      string   `json:"node_name"`
	ModuleHash    string   `json:"module_hash"`
	Status        string   `json:"status"`
	RestartPolicy struct {
		PolicyType     string  `json:"policy_type"`
		MaxRetries     int     `json:"max_retries"`
		BackoffSeconds float64 `json:"backoff_seconds"`
	} `json:"restart_policy"`
	Capabilities []json.RawMessage `json:"capabilities"`
	Durability   string            `json:"durability"`
	CreatedAt    *time.Time        `json:"created_at"`
	StartedAt    *time.Time        `json:"started_at"`
	FinishedAt   *time.Time        `json:"finished_at"`
	Restarts     int               `json:"restarts"`
	Generation   int               `json:"generation"`
	ExitCode     *int              `json:"exit_code"`
	LastError    string            `json:"last_error"`
	Replaces     []string          `json:"replaces"`
	HTTPCheck    string            `json:"http_check"`
	NotWarm      string            `json:"not_warm"`
	Usage        struct {
		Fuel        uint64 `json:"fuel"`
		MemoryBytes uint64 `json:"memory_bytes"`
	} `json:"usage"`
}

// Member is a node in the JSON output.
type Member struct {
	NodeID     string            `json:"node_id"`
	Name       string            `json:"name"`
	GossipAddr string            `json:"gossip_addr"`
	RPCAddr    string            `json:"rpc_addr"`
	HTTPAddr   string            `json:"http_addr"`
	Role       string            `json:"role"`
	State      string            `json:"state"`
	Instances  int               `json:"instances"`
	Labels     map[string]string `json:"labels"`
	Version    string            `json:"version"`

	CommittedCPUMillicores int `json:"committed_cpu_millicores"`
	MaxCPUMillicores       int `json:"max_cpu_millicores"`
}

// Status is the cluster status in the JSON output.
type Status struct {
	ClusterID   string `json:"cluster_id"`
	ClusterName string `json:"cluster_name"`
	Leader      struct {
		NodeID string `json:"node_id"`
		Name   string `json:"name"`
	} `json:"leader"`
	Term         uint64   `json:"term"`
	Recovering   bool     `json:"recovering"`
	MissingNodes []string `json:"missing_nodes"`
	Voters       []string `json:"voters"`
	Members      struct {
		Alive int `json:"alive"`
		Dead  int `json:"dead"`
		Left  int `json:"left"`
	} `json:"members"`
	Instances map[string]int `json:"instances"`
	Version   string         `json:"version"`
	Warnings  []string       `json:"warnings"`
	Copies    []struct {
		Group   string   `json:"group"`
		Good    []string `json:"good"`
		Lacking []struct {
			Node   string `json:"node"`
			Reason string `json:"reason"`
		} `json:"lacking"`
	} `json:"copies"`
}

// Event is an event in the JSON output.
type Event struct {
	Time       time.Time         `json:"time"`
	Type       string            `json:"type"`
	NodeID     string            `json:"node_id"`
	InstanceID string            `json:"instance_id"`
	Name       string            `json:"name"`
	Details    map[string]string `json:"details"`
}

// Error is an error in the JSON output.
type Error struct {
	Code      string            `json:"error_code"`
	Message   string            `json:"message"`
	Details   map[string]string `json:"details"`
	Timestamp time.Time         `json:"timestamp"`
}
