package wrangler

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

func (t *translator) readBindings() {
	t.settings.Bindings = []script.Binding{}
	t.grant(t.config.Get("main").Place, capability.TypeHTTP, "http:request")
	t.readDatabases()
	for _, s := range t.stores("kv_namespaces", script.KV, "kv:bucket:", "id", "preview_id") {
		t.grant(s.Place, capability.TypeKV, "kv:read", "kv:write", "kv:delete", "kv:bucket:"+s.name)
	}
	for _, s := range t.stores("r2_buckets", script.R2, "blob:bucket:", "bucket_name", "preview_bucket_name", "jurisdiction",
		"local_dev") {
		t.grant(s.Place, capability.TypeBlob, "blob:read", "blob:write", "blob:delete", "blob:bucket:"+s.name)
	}
	t.table(t.config.Get("queues"), "producers", "consumers")
	for _, n := range t.list(t.config.Get("queues").Get("producers")) {
		if name, ok := t.binding(n, "queue", "delivery_delay"); ok {
			t.bindProducer(name, n)
		}

	}
	for _, n := range t.list(t.config.Get("services")) {
		if name, ok := t.binding(n, "service", "environment", "entrypoint", "props"); ok && t.need(n, "service") != "" {
			t.bindService(name, n)
		}
	}
	if n := t.config.Get("version_metadata"); !isEmpty(n) {
		if name, ok := t.binding(n); ok {
			t.bind(name, script.Version, "")
		}
	}
	if n := t.config.Get("assets").Get("binding"); t.Assets != nil && t.text(n) != "" && t.claim(n.Text, n.Place) {
		t.bind(n.Text, script.Assets, "")
		t.Assets.Bound = true
	}
}

// bindService binds an entrypoint of this Worker, or of another one.
func (t *translator) bindService(binding string, n *tree.Node) {
	to, permission := map[string]any{"target": Component}, capability.HTTPComponent+Component
	app := t.otherWorker(n, "service")
	if app != "" {
		to["target"], permission = app+"/"+Component, capability.HTTPApp+app
	}
	t.grant(n.Place, capability.TypeHTTP, permission)
	if entrypoint := t.text(n.Get("entrypoint")); entrypoint != "" && entrypoint != "default" {
		to["entrypoint"] = entrypoint
	}
	if props := n.Get("props"); !isEmpty(props) {
		to["props"] = json.RawMessage(props.AppendJSON(nil))
	}
	if app == "" && to["entrypoint"] == nil && !t.HasEntrypoints { // the smaller library is enough
		t.bind(binding, script.Service, Component)
		if to["props"] != nil && !t.Draft {
			t.lack("props", n.Get("props").Place, "props for a script without a class that extends WorkerEntrypoint")
		}
		return
	}
	target, _ := json.Marshal(to) // it has only strings and valid JSON
	t.bind(binding, script.Entrypoint, string(target))
	t.settings.NewKinds = true
}

// bindProducer binds a queue of the app, or the one that the key wasmatrix assigns.
func (t *translator) bindProducer(binding string, n *tree.Node) {
	queue, permission := t.queue(n), "queue:send"
	q, err := capability.ParseQueue(t.File.App, cmp.Or(t.assigned(binding), queue))
	if t.assigned(binding) != "" {
		if queue, permission = q.Full(), capability.QueueSendTo+q.Full(); err != nil {
			t.Reject(n.Place, "the data of %.40s: %s", binding, err)
		}
	}
	delay, _ := t.number(n.Get("delivery_delay"), 0, maxDelay)
	t.settings.Bindings = append(t.settings.Bindings, script.Binding{Name: binding, Kind: script.Queue, Target: queue, Delay: delay})
	t.grant(n.Place, capability.TypeQueue, permission)
	t.Producers[binding] = q
}

// checkAssigned rejects the entries of wasmatrix.data that name no binding.
func (t *translator) checkAssigned() {
	for _, e := range t.entries(t.config.Get("wasmatrix").Get("data")) {
		if !slices.Contains(t.Without, e.Key) && !slices.ContainsFunc(t.settings.Bindings, func(b script.Binding) bool {
			return b.Name == e.Key && slices.Contains([]script.Kind{script.D1, script.KV, script.R2, script.Queue}, b.Kind)
		}) {
			t.Reject(e.Place, "data: the app has no binding %.40q for D1, KV, R2 or a queue", e.Key)
		}
	}
}

// binding returns the name of a binding, and reports whether the app gets it.
func (t *translator) binding(n *tree.Node, keys ...string) (string, bool) {
	t.table(n, append(keys, "binding", "remote", "experimental_remote")...)
	name := t.need(n, "binding")
	return name, name != "" && t.claim(name, n.Get("binding").Place)
}

// claim reserves the name of a property of env, and reports whether the app gets that property.
func (t *translator) claim(name string, at appfile.Place) bool {
	switch first, taken := t.names[name]; {
	case t.leftOut(name):
	case name == "" || len(name) > fact.MaxVariable || strings.ContainsAny(name, "=\x00"):
		t.Reject(at, "the name %.40q must have 1 to %d bytes, without =", name, fact.MaxVariable)
	case taken:
		t.Reject(first, "env.%.40s is set twice; rename this binding, or the other binding or variable", name)
	case len(t.names) == fact.MaxEnv:
		t.Reject(t.config.Place, "the app has more than %d variables and bindings", fact.MaxEnv)
	default:
		t.names[name] = at
		return true
	}
	return false
}

func (t *translator) bind(name string, kind script.Kind, target string) {
	t.settings.Bindings = append(t.settings.Bindings, script.Binding{Name: name, Kind: kind, Target: target})
}

// grant adds permissions for a default provider.
func (t *translator) grant(at appfile.Place, provider string, permissions ...string) {
	word := provider + "=" + strings.Join(permissions, ",")
	if !slices.Contains(t.shared.Get("capability").Words, word) {
		t.shared.Add("capability", at, word)
	}
}
