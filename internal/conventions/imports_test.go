package conventions

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A rule lists what a package and the packages below it may import from this module, and why that
// is enough.
type rule struct {
	imports []string
	why     string
}

// rules is the table of docs/architecture.md. Imports run one way: where two packages need each
// other, the lower one declares an interface. The longest matching path applies.
var rules = map[string]rule{
	".": {[]string{"cli", "runtime"}, "main only starts the command line, or the compiler"},
	"cli": {[]string{
		"cli/agent", "cli/backup", "cli/client", "cli/completion", "cli/database", "cli/debug", "cli/deploy", "cli/destination",
		"cli/dev", "cli/events", "cli/exit", "cli/flags", "cli/launch", "cli/localfile", "cli/logs", "cli/man", "cli/output",
		"cli/snapshot", "cli/spec", "cli/sqlshell", "cli/statuspage", "cli/top", "cli/upload", "cli/usage", "cli/view", "api",
		"appfile", "capability", "fact", "logging", "rpc", "rpc/identity", "runtime/patch", "tracing", "internal/textfile", "proto",
		"cli/oci", "cli/queue", "cli/scaffold", "cli/toolchain", "cli/bucket", "cli/volumes", "capability/blob"},
		"it declares the commands, and no package below it knows the list"},
	"cli/agent": {[]string{"cli/destination", "cli/exit", "cli/flags", "cli/output", "cli/snapshot", "cli/usage", "logging",
		"node", "rpc", "rpc/identity"}, "it configures and runs a node"},
	"cli/bucket": {[]string{"cli/client", "capability", "capability/blob", "rpc", "proto"}, "it copies blobs, and opens no file"},
	"cli/client": {[]string{"cli/destination", "cli/exit", "cli/flags", "cli/localfile", "cli/output", "cli/usage", "api", "fact",
		"rpc", "tracing", "proto"}, "it makes the calls of any command, and knows none of their steps"},
	"cli/clitest": {nil, "it compares bytes with files, for tests"},
	"cli/completion": {[]string{"cli/destination", "cli/flags", "cli/output", "cli/upload", "api", "capability", "rpc",
		"rpc/identity", "proto"}, "it reads the command tree, and asks a node for names"},
	"cli/database": {[]string{"cli/client", "cli/flags", "cli/output", "cli/usage", "capability", "rpc", "proto"},
		"it copies whole databases, and runs no statements"},
	"cli/debug": {[]string{"cli/client", "cli/events", "cli/localfile", "cli/output", "cli/usage", "cli/view", "api", "logging",
		"rpc", "proto"}, "it collects what nodes answer"},
	"cli/deploy": {[]string{"cli/client", "cli/exit", "cli/flags", "cli/launch", "cli/logs", "cli/migrations", "cli/output",
		"cli/spec", "cli/upload", "cli/usage", "cli/view", "api", "appfile", "capability", "fact", "rpc", "internal/textfile",
		"proto",
		"cli/gobuild", "cli/jsbuild", "cli/oci", "cli/toolchain", "appfile/spin", "appfile/wrangler", "cli/database"},
		"it is a client of releases"},
	"cli/destination": {[]string{"cli/flags", "rpc", "rpc/identity", "internal/atomicfile", "proto"},
		"it finds a cluster, whatever the command"},
	"cli/dev": {[]string{"cli/agent", "cli/client", "cli/deploy", "cli/destination", "cli/exit", "cli/flags", "cli/launch",
		"cli/localfile", "cli/logs", "cli/output", "cli/spec", "cli/statuspage", "cli/upload", "cli/usage", "appfile", "node", "rpc",
		"rpc/identity", "runtime", "internal/atomicfile", "internal/textfile", "proto", "cli/gobuild", "cli/jsbuild", "cli/oci",
		"fact", "cli/migrations"},
		"it runs nodes, and is their client"},
	"cli/events":        {[]string{"cli/client", "cli/output", "cli/view", "api", "rpc", "proto"}, "it is a client of one stream"},
	"cli/exit":          {nil, "it ends any command"},
	"cli/flags":         {[]string{"cli/usage", "api", "internal/textfile"}, "it parses what people type, before any call is made"},
	"cli/gobuild":       {[]string{"cli/gobuild/guest", "rpc", "sdk"}, "it runs the go command, and knows no cluster"},
	"cli/gobuild/guest": {[]string{"sdk"}, "it runs in guests"},
	"cli/jsbuild":       {[]string{"rpc", "runtime/js/script", "internal/textfile"}, "it bundles files, and knows no cluster"},
	"cli/launch": {[]string{"cli/client", "cli/events", "cli/exit", "cli/flags", "cli/logs", "cli/output", "cli/spec",
		"cli/gobuild", "cli/upload", "cli/usage", "cli/view", "api", "fact", "rpc", "proto"}, "it is a client of starts and updates"},
	"cli/localfile": {[]string{"cli/exit", "cli/output", "rpc", "internal/atomicfile"}, "it handles files, whatever they contain"},
	"cli/logs": {[]string{"cli/client", "cli/flags", "cli/output", "cli/usage", "api", "fact", "rpc", "proto"},
		"it reads output, and starts or stops nothing"},
	"cli/volumes": {[]string{"cli/client", "cli/database", "cli/output", "capability", "capability/blob", "rpc", "proto",
		"runtime/files", "runtime/volume"}, "it opens volumes as a node does"},
	"cli/queue": {[]string{"cli/client", "cli/localfile", "cli/output", "cli/usage", "api", "capability", "fact", "rpc", "proto"},
		"it is a client of queues"},
	"cli/man": {[]string{"cli/flags", "cli/usage"}, "it reads the command tree"},
	"cli/migrations": {[]string{"cli/client", "cli/output", "appfile", "capability", "rpc", "internal/sqltext", "internal/textfile",
		"cli/database", "proto"}, "it reads files, and the nodes apply them"},
	"cli/oci":    {[]string{"cli/localfile", "cli/output", "rpc"}, "it talks to registries, and knows no cluster"},
	"cli/output": {nil, "it formats text, whatever that describes"},
	"cli/backup": {[]string{"cli/client", "cli/output", "cli/snapshot", "cli/usage", "api", "operator/backup",
		"operator/backup/store", "rpc", "proto"}, "it manages the continuous backup"},
	"cli/snapshot": {[]string{"cli/client", "cli/database", "cli/destination", "cli/exit", "cli/flags", "cli/localfile",
		"cli/output", "cli/usage", "capability/sql/pages", "capability/sql/sqlite", "controlplane/release", "fact", "operator/backup",
		"operator/backup/store", "operator/snapshotfile", "rpc", "proto", "cli/bucket", "capability", "capability/blob"},
		"it copies data between a cluster and a file"},
	"cli/spec": {[]string{"cli/flags", "cli/output", "cli/usage", "capability", "fact", "proto"},
		"it reads flags, and makes no calls"},
	"cli/sqlshell": {[]string{"cli/client", "cli/database", "cli/destination", "cli/output", "capability", "rpc",
		"internal/atomicfile", "internal/sqltext", "proto"}, "it sends statements, and has no database itself"},
	"cli/statuspage": {[]string{"cli/client", "rpc", "rpc/identity", "proto"},
		"it forwards requests, and package web serves the page"},
	"cli/top": {[]string{"cli/client", "cli/events", "cli/logs", "cli/output", "cli/view", "api", "rpc", "proto"},
		"it only reads, and shows the same tables as the commands"},
	"cli/upload": {[]string{"cli/client", "cli/localfile", "cli/output", "cli/spec", "agent/static", "rpc", "runtime/files",
		"cli/gobuild", "cli/jsbuild", "cli/oci", "runtime", "runtime/js/script", "fact", "internal/textfile", "proto"},
		"it sends files, and starts nothing"},
	"cli/scaffold":  {[]string{"rpc"}, "it writes files, and builds nothing"},
	"cli/toolchain": {nil, "it looks for programs on this machine"},
	"cli/usage":     {nil, "every part of the command line reports mistakes"},
	"cli/view":      {[]string{"cli/output", "api", "tracing", "proto"}, "it prints values, and makes no calls"},

	"appfile/tree": {[]string{"appfile"}, "it reads syntax, for the files of any tool"},
	"appfile/wrangler": {[]string{"appfile", "appfile/tree", "capability", "fact", "runtime/js/script"},
		"it translates; its caller bundles and deploys"},
	"appfile/spin": {[]string{"appfile", "appfile/tree", "capability", "fact"},
		"it translates; its caller downloads, builds and deploys"},
	"appfile": {[]string{"fact"}, "it reads the structure of a file; its caller knows the settings"},

	"node": {[]string{"*"}, "it builds a node from all parts, and is the only package that knows them all"},
	"web":  {[]string{"api", "rpc", "tracing", "proto"}, "it shows what the control plane answers, through an interface"},
	"api":  {[]string{"rpc", "proto"}, "it converts wire messages and errors to the documented JSON, for cli and web alike"},

	"operator": {
		[]string{"cluster", "cluster/damage", "cluster/raftcopy", "cluster/raftlink", "raftfsm", "logging", "rpc", "proto"},
		"it diagnoses nodes and repairs the quorum, and doesn't touch instances",
	},
	"operator/backup": {
		[]string{"capability/kv/replica", "capability/sql/history", "capability/sql/replica", "cluster", "controlplane/release",
			"fact", "operator/backup/store", "operator/snapshotfile", "raftfsm", "rpc", "proto", "capability",
			"capability/blob/replica"},
		"it copies the data of the leader's node to a storage, and reads it back",
	},
	"operator/backup/store":           {[]string{"internal/atomicfile", "proto"}, "it knows nothing about what it stores"},
	"operator/backup/store/storetest": {[]string{"proto"}, "it is a server for tests"},
	"operator/data": {
		[]string{"capability", "cluster", "fact", "operator/data/migrate", "rpc", "proto", "internal/sqltext", "capability/blob"},
		"it reaches keys and databases through interfaces, wherever their leaders are",
	},
	"operator/data/migrate": {[]string{"capability", "internal/sqltext", "proto"}, "it runs statements on any connection"},
	"operator/snapshotfile": {[]string{"controlplane/release", "proto"}, "it is a file format"},

	"controlplane": {
		[]string{"controlplane/claims", "internal/keptfile", "controlplane/deployer", "controlplane/ledger", "controlplane/placement",
			"controlplane/release", "controlplane/rollout", "fact", "fact/vitals", "capability", "cluster", "raftfsm", "rpc",
			"tracing", "proto", "controlplane/scope"},
		"it talks to every agent over gRPC, also to the one on its own node",
	},
	"controlplane/ledger":  {[]string{"fact", "proto"}, "it decides about instances, without I/O"},
	"controlplane/claims":  {[]string{"internal/keptfile", "fact", "proto"}, "it stores claims, and calls no other node"},
	"internal/keptfile":    {[]string{"internal/atomicfile"}, "it stores any message"},
	"controlplane/release": {[]string{"controlplane/rollout", "fact", "proto"}, "it decides about releases, without I/O"},
	"controlplane/rollout": {[]string{"fact", "proto"}, "it decides about updates, without I/O"},
	"controlplane/deployer": {
		[]string{"controlplane/ledger", "controlplane/rollout", "proto"},
		"it reaches the metadata and the agents only through interfaces",
	},
	"controlplane/placement": {
		[]string{"controlplane/ledger", "controlplane/rollout", "fact", "proto"},
		"it chooses nodes, without I/O",
	},
	"controlplane/scope": {[]string{"capability", "fact", "rpc", "proto"}, "it decides by names, and has no state"},
	"controlplane/access": {
		[]string{"controlplane/scope", "cluster", "raftfsm", "fact", "rpc", "rpc/identity", "tracing", "proto"},
		"it decides about nodes and users, whatever they run",
	},
	"controlplane/mirror": {
		[]string{"capability", "cluster", "raftfsm", "proto", "internal/textfile"},
		"it copies cluster metadata to etcd and reads nothing back",
	},
	"controlplane/notify": {
		[]string{"controlplane", "capability", "cluster", "api", "proto", "internal/textfile"},
		"it publishes the control plane's events, and nothing waits for it",
	},

	"ingress": {
		[]string{"capability/blob/links", "fact", "fact/vitals", "rpc", "proto", "internal/textfile",
			"internal/websocket"},
		"it passes requests to guests on any node, and doesn't know how they run",
	},
	"ingress/autotls": {
		[]string{"capability", "fact", "rpc", "proto", "internal/atomicfile"},
		"it gets certificates, and knows routes and replicated keys only through interfaces",
	},
	"agent": {
		[]string{
			"runtime", "runtime/files", "capability", "agent/budget", "agent/crashlog", "agent/modulestore", "agent/journal",
			"fact", "fact/vitals", "runtime/live", "runtime/volume", "capability/sql/memory",
			"agent/static", "capability/blob/links", "rpc", "tracing", "proto", "internal/websocket",
		},
		"it runs guests whoever leads, so it knows nothing about Raft or gossip",
	},
	"agent/static":      {[]string{"fact", "runtime/files"}, "it serves packed files, in a node or for the command line's review"},
	"agent/budget":      {[]string{"rpc"}, "it counts bytes, and runs no guest"},
	"agent/journal":     {[]string{"proto"}, "it stores records and doesn't interpret them"},
	"agent/crashlog":    {nil, "it reads what Go writes when a process crashes"},
	"agent/modulestore": {nil, "it stores bytes by their hash"},

	"cluster": {
		[]string{"cluster/damage", "cluster/raftcopy", "cluster/raftlink", "raftfsm", "rpc/identity", "proto", "internal/atomicfile"},
		"membership and leadership don't depend on what runs",
	},
	"cluster/raftgroup": {
		[]string{"cluster/damage", "cluster/raftcopy", "cluster/raftlink", "cluster/raftlog", "proto", "internal/atomicfile"},
		"it runs a Raft group for any data, apart from the metadata",
	},
	"cluster/raftcopy": {
		[]string{"cluster/damage", "cluster/raftlink", "proto", "internal/atomicfile"},
		"it looks after a copy of any Raft group, and doesn't choose the members",
	},
	"cluster/damage": {nil, "it describes damage, whoever finds it"},
	"cluster/raftlink": {[]string{"cluster/damage", "internal/atomicfile"},
		"it guards the connections and files of any Raft group, whatever that replicates"},
	"cluster/raftlog": {[]string{"cluster/damage", "cluster/raftlink"}, "it stores the entries of any Raft group"},
	"raftfsm": {
		[]string{"proto"},
		"every voter must apply a command alike, so it depends on nothing that differs between them",
	},

	"capability": {
		[]string{"proto"},
		"permissions are checked alike everywhere, and a backend knows nothing about nodes",
	},
	"capability/blob":         {[]string{"capability", "rpc", "proto"}, "it carries blobs, wherever they are stored"},
	"capability/blob/content": {[]string{"capability/blob", "cluster/damage", "internal/atomicfile"}, "it stores files by hash"},
	"capability/blob/replica": {
		[]string{"capability", "capability/blob", "capability/blob/content", "capability/kv/replica", "cluster/damage", "rpc",
			"proto"},
		"its names are replicated keys, and it learns of nodes only through functions",
	},
	"capability/kv/replica": {
		[]string{"capability", "cluster/damage", "cluster/raftgroup"},
		"the replicated keys are a Raft group of their own, apart from the metadata",
	},
	"capability/blob/memory": {[]string{"capability"}, "it keeps blobs for tests"},
	"capability/blob/stream": {[]string{"capability"}, "it reads and writes through a session, whatever the engine"},
	"capability/blob/links": {
		[]string{"capability", "capability/blob/stream"}, "it needs only a session, and knows nothing about routes",
	},
	"capability/queue": {
		[]string{"capability", "capability/sql/replica", "proto"}, "it stores and hands out jobs, and runs no guest",
	},
	"capability/sql/pages": {nil, "it stores blocks, whatever they mean"},
	"capability/sql/history": {
		[]string{"capability/sql/pages", "proto", "internal/atomicfile"}, "it keeps changes of blocks, whatever they mean",
	},
	"capability/sql/sqlite": {
		[]string{"capability", "capability/sql/pages", "internal/sqltext"},
		"it runs statements, wherever their database is stored",
	},
	"capability/sql/replica": {
		[]string{"capability", "capability/sql/history", "capability/sql/pages", "capability/sql/sqlite", "cluster/damage",
			"cluster/raftgroup", "proto", "internal/atomicfile"},
		"the replicated databases are a Raft group of their own, apart from the metadata",
	},
	"capability/sql/memory": {[]string{"capability", "capability/sql/pages", "capability/sql/sqlite"}, "it replicates nothing"},
	"capability/sql/sqltest": {
		[]string{"capability", "capability/queue", "capability/sql/replica", "cluster/raftgroup", "rpc", "proto"},
		"it assembles one voter for tests",
	},
	"capability/messaging/mesh": {
		[]string{"capability", "cluster", "rpc"},
		"it follows the members, and carries connections without reading them",
	},
	"capability/provider/guard": {
		[]string{"capability", "rpc", "rpc/identity", "proto"},
		"it compares a call with the guest's record, whatever the provider",
	},
	"capability/provider": {
		[]string{"capability", "capability/sql/replica", "rpc", "tracing", "proto", "internal/keptfile",
			"capability/blob", "capability/queue"},
		"it runs backends and finds those on other nodes, whoever calls them",
	},

	"runtime/js/script": {nil, "it is a file format"},
	"runtime/live":      {nil, "it knows no WebAssembly"},
	"runtime/volume":    {[]string{"capability", "runtime/files"}, "the command line uses it, too"},
	"runtime": {[]string{"runtime/js/script", "runtime/live",
		"runtime/files", "runtime/patch", "capability", "capability/blob/links", "capability/blob/stream",
		"internal/sqltext", "internal/websocket"},
		"it runs one guest and knows nothing about the cluster"},
	"runtime/js/jstest": {[]string{"runtime", "runtime/js/script", "capability", "capability/blob/memory", "capability/sql/sqltest",
		"internal/websocket"},
		"it gives the tests of scripts real guests and providers"},
	"runtime/patch": {nil, "it only asks wazero"},
	"runtime/files": {nil, "it is a data structure, which the command line fills and guests change"},
	"fact":          {[]string{"proto"}, "pure data: no clock, no I/O, no goroutine"},
	"fact/vitals":   {[]string{"fact", "proto"}, "pure data, like fact"},
	"logging":       {[]string{"tracing"}, "it writes log lines for every package"},
	"rpc":           {[]string{"rpc/identity", "tracing", "proto"}, "it transports messages and doesn't interpret them"},
	"rpc/identity":  {nil, "whoever shows a credential, it is checked alike"},
	"tracing":       {nil, "requests pass through every package, so it can depend on none"},
	"proto":         {nil, "the wire format depends on nothing"},

	"internal/atomicfile":  {nil, "several packages replace small files"},
	"internal/textfile":    {nil, "several packages read text files that people write"},
	"internal/websocket":   {nil, "the ingress, the agent and the runtime all handle WebSockets"},
	"internal/sqltext":     {nil, "the command line and the nodes both take SQL apart"},
	"internal/browser":     {nil, "it drives a browser for the tests of several packages"},
	"internal/freeport":    {nil, "it finds addresses for the tests of several packages"},
	"internal/relay":       {nil, "it breaks connections for the tests of several packages"},
	"internal/sqlserver":   {[]string{"internal/freeport"}, "it starts PostgreSQL and MariaDB for the tests of several packages"},
	"internal/ociserver":   {[]string{"internal/freeport"}, "it starts an OCI registry for the tests of several packages"},
	"internal/guest":       {nil, "it builds guests for the tests of several packages"},
	"internal/conventions": {nil, "it reads source code and imports none of it"},

	"e2e":      {[]string{"*"}, "end-to-end tests and simulations may use anything"},
	"bench":    {[]string{"*"}, "benchmarks may use anything"},
	"scripts":  {nil, "its programs help to build releases"},
	"deploy":   {nil, "its tests read the files that users read"},
	"examples": {[]string{"sdk"}, "guests are programs of their own"},
	"sdk":      {nil, "guests are built with it and contain nothing of the server"},
	"sdk/go/wasmatrixtest": {
		[]string{"sdk", "appfile", "capability", "capability/sql/sqltest", "cli/migrations", "operator/data/migrate", "proto",
			"capability/blob/links", "capability/blob/memory", "capability/blob/stream",
			"internal/websocket"},
		"it assembles a node's providers for the unit tests of guests, and runs no module",
	},
}

func TestImportsRunOneWay(t *testing.T) {
	for _, p := range packages(t) {
		from := ruleOf(p.ImportPath)
		r, known := rules[from]
		if !known {
			t.Errorf("%s has no rule: describe it in docs/architecture.md and add it to this table", p.ImportPath)
			continue
		}
		for _, path := range p.Imports {
			if path != module && !strings.HasPrefix(path, module+"/") {
				continue
			}
			to := ruleOf(path)
			if to == from || slices.Contains(r.imports, to) || slices.Contains(r.imports, "*") {
				continue
			}
			t.Errorf("%s imports %s, but %s may import only %v: %s", p.ImportPath, path, from, r.imports, r.why)
		}
	}
}

// Any package may use these helpers. Machinery that needs the product belongs in e2e/.
func TestInternalPackagesImportNoOtherPart(t *testing.T) {
	for from, r := range rules {
		for _, to := range r.imports {
			if strings.HasPrefix(from, "internal/") && !strings.HasPrefix(to, "internal/") {
				t.Errorf("%s may import %s: move it out of internal/", from, to)
			}
		}
	}
}

// A permission that nothing uses hides the next unwanted import.
func TestImportRulesAreUsed(t *testing.T) {
	used := map[[2]string]bool{}
	for _, p := range packages(t) {
		for _, path := range p.Imports {
			if strings.HasPrefix(path, module+"/") {
				used[[2]string{ruleOf(p.ImportPath), ruleOf(path)}] = true
			}
		}
	}
	for from, r := range rules {
		for _, to := range r.imports {
			if to != "*" && !used[[2]string{from, to}] {
				t.Errorf("%s may import %s but doesn't: remove that from its rule", from, to)
			}
		}
	}
}

// ruleOf returns the key in rules that applies to a package: the longest one that contains it.
func ruleOf(path string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, module), "/")
	if rest == "" {
		return "."
	}
	for dir := rest; dir != "."; dir = filepath.ToSlash(filepath.Dir(dir)) {
		if _, ok := rules[dir]; ok {
			return dir
		}
	}
	return rest
}
