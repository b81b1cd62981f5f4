package script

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
	// Bindings are the properties of env, besides variables and secrets. If Bindings is nil, env
	// has DB, KV, BUCKET and QUEUE for the granted capabilities.
	Bindings []Binding `json:"bindings,omitzero"`
	// Cron is what scheduled handlers get as the text of their schedule.
	Cron string `json:"cron,omitzero"`
}

// Binding is a property of env.
type Binding struct {
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	// Target depends on the kind. If it is empty, the binding uses the instance's own database,
	// bucket or queue.
	Target string `json:"target,omitzero"`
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
