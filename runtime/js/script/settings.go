package script

import "slices"

// Settings say what a script finds around it. Nodes reject settings that they don't know, so each
// field is left out unless it is used.
type Settings struct {
	// Modules are the built-in modules that the source uses, such as node:buffer.
	Modules []string `json:"modules,omitzero"`
	// Node says that the app has the flag nodejs_compat.
	Node bool `json:"node,omitzero"`
	// NodeTimers says that the global timers are those of Node.js, which return objects.
	NodeTimers bool `json:"nodeTimers,omitzero"`
	// BlobMessages says that the default binaryType of a WebSocket is "blob".
	BlobMessages bool `json:"blobMessages,omitzero"`
	// ClonedJobs says that the default contentType of a job is "v8".
	ClonedJobs bool `json:"clonedJobs,omitzero"`
	// Listeners says that the app has no default export, and calls addEventListener instead.
	Listeners bool `json:"listeners,omitzero"`
	// Process says that the script runs as a program of Node.js, and has no handlers.
	Process bool `json:"process,omitzero"`
	// CommonJS says that the source of a process is a function of require, module and exports.
	CommonJS bool `json:"commonJS,omitzero"`
	// Project says that the process loads its modules from files. Its source is an object that says
	// where they are.
	Project bool `json:"project,omitzero"`
	// FollowsPWD says that the process starts in the directory that the variable PWD names.
	FollowsPWD bool `json:"followsPWD,omitzero"`
	// NativeAwait says that the script needs an engine whose await carries an AsyncLocalStorage.
	// Every engine does, but stored scripts have the field, and unknown fields are refused.
	NativeAwait bool `json:"nativeAwait,omitzero"`
	// NewKinds says the same for the kinds of its bindings.
	NewKinds bool `json:"newKinds,omitzero"`
	// Bindings are the properties of env, besides variables and secrets. If Bindings is nil, env
	// has DB, KV, BUCKET and QUEUE for the granted capabilities.
	Bindings []Binding `json:"bindings,omitzero"`
	// Cron is what scheduled handlers get as the text of their schedule.
	Cron     string   `json:"cron,omitzero"`
	Consumer Consumer `json:"consumer,omitzero"`
	// WipesAlarm says that deleteAll of an object deletes its alarm, too. Scripts without a list
	// of bindings always do that.
	WipesAlarm bool `json:"wipesAlarm,omitzero"`
}

// Consumer says how a script takes the jobs of a queue.
type Consumer struct {
	// BatchSize is the most jobs of one run. The first waits up to BatchSeconds for the others.
	BatchSize    int `json:"batchSize,omitzero"`
	BatchSeconds int `json:"batchSeconds,omitzero"`
	// DeadLetters is the queue to which a job moves after its last attempt. It may be empty.
	DeadLetters string `json:"deadLetters,omitzero"`
}

// The limits of a [Consumer], as at Cloudflare.
const (
	MaxBatchSize    = 100
	MaxBatchSeconds = 60
)

// WithBundle returns the settings, with those that the bundler has found for the source.
func (s *Settings) WithBundle(found Settings) Settings {
	all := *s
	all.Modules, all.Node, all.Listeners, all.Project = found.Modules, found.Node, found.Listeners, found.Project
	all.Process, all.CommonJS, all.NativeAwait = found.Process, found.CommonJS, found.NativeAwait
	all.NodeTimers, all.BlobMessages = s.NodeTimers || found.NodeTimers, s.BlobMessages || found.BlobMessages
	return all
}

// Connects reports whether the script may open connections.
func (s *Settings) Connects() bool {
	return slices.ContainsFunc(s.Modules, func(m string) bool {
		return m == "cloudflare:sockets" || m == "node:net" || m == "node:tls" || m == WebSocketClient
	})
}

// Extended reports whether the script needs the larger library.
func (s *Settings) Extended() bool {
	return s.Process || s.NewKinds || slices.ContainsFunc(s.Modules, IsExtended)
}

// Binding is a property of env.
type Binding struct {
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	// Target depends on the kind. If it is empty, the binding uses the instance's own database,
	// bucket or queue.
	Target string `json:"target,omitzero"`
	// Delay is the default delay of a queue's jobs, in seconds.
	Delay int `json:"delay,omitzero"`
}

// Kind is the API of a binding.
type Kind string

// The kinds of bindings, with their targets.
const (
	D1      Kind = "d1"      // the name of a database
	KV      Kind = "kv"      // the name of a bucket of keys
	R2      Kind = "r2"      // the name of a bucket of blobs
	Queue   Kind = "queue"   // the name of a queue
	Service Kind = "service" // the name of a component of the app
	Assets  Kind = "assets"  // none
	JSON    Kind = "json"    // the value of a variable that is not text
	Version Kind = "version" // none; see [Script.ResolveVersion]
)

// These kinds need [Settings.NewKinds].
const (
	Hyperdrive Kind = "hyperdrive" // none; the variable with its name has the connection string
	RateLimit  Kind = "ratelimit"  // the limit, the period in seconds and the namespace, with spaces
	Entrypoint Kind = "entrypoint" // JSON with the service, COMPONENT or APP/COMPONENT, the entrypoint and the props
	Absent     Kind = "absent"     // the name of a product that wasmatrix lacks
)
