package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// scriptName is the name of the instances of testdata/shelves.js, and so of their data.
const scriptName = "shelves"

// scriptShelf is a shelf that a script keeps with one of its bindings: d1, kv or r2. The process
// takes the same orders.
type scriptShelf struct {
	field       *field
	name, store string
}

// scriptClerks starts the script, and returns a clerk for each of its bindings.
func (r *run) scriptClerks(ctx context.Context) (clerks []*Clerk, err error) {
	nodes := r.field.nodes
	err = r.insist(ctx, "sql", scriptName,
		"CREATE TABLE IF NOT EXISTS heads (name, value); CREATE TABLE IF NOT EXISTS tails (name, value)")
	if err != nil {
		return nil, err
	}
	if _, err := nodes[0].TryRun("--name", scriptName, "--count", fmt.Sprint(len(nodes)), "--http", "/"+scriptName,
		"--memory", "48MiB", "--env", "VERSION=0", "--timeout", r.FormsWithin.String(), "--capability", "sql=sql:read,sql:write",
		"--capability", "kv=kv:read,kv:write,kv:delete", "--capability", "blob=blob:read,blob:write,blob:delete",
		r.Script); err != nil {
		return nil, err
	}
	r.field.history.Add(Event{What: Grouped, Instance: scriptName, Size: len(nodes)})
	for _, store := range []string{"d1", "kv", "r2"} {
		clerks = append(clerks, &Clerk{Name: store, Shelf: scriptShelf{r.field, scriptName, store}, Nodes: len(nodes), Keep: 8,
			Pause: 400 * time.Millisecond, ReadsAlways: true})
	}
	return clerks, nil
}

// processClerks starts the process, if the storm has one, and returns clerks for the volume of
// its two copies.
func (r *run) processClerks() (clerks []*Clerk, _ error) {
	const name = "volume"
	if r.Process == "" {
		return nil, nil
	}
	file := filepath.Join(r.Dir, "wasmatrix.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, `app: %s
components:
  web: {module: %q, process: true, volume: /, http: /%[1]s, count: 2, env: {VERSION: "0"},
    capability: {sql: [sql:read, sql:write]}}`, name, r.Process), 0o600); err != nil {
		return nil, err
	}
	if err := r.field.nodes[0].TryJSON(new(any), "deploy", "--yes", "--timeout", "5m", file); err != nil {
		return nil, err
	}
	r.field.history.Add(Event{What: Grouped, Instance: name + ".web", Size: 2})
	for _, store := range []string{"synced", "named"} {
		clerks = append(clerks, &Clerk{Name: store, Shelf: scriptShelf{r.field, name, store}, Nodes: len(r.field.nodes), Keep: 8,
			Pause: 300 * time.Millisecond, ReadsAlways: true})
	}
	return clerks, nil
}

func (s scriptShelf) Put(ctx context.Context, via int, item Item) error {
	_, err := s.ask(ctx, via, "put", item)
	return err
}

func (s scriptShelf) Remove(ctx context.Context, via int, item Item) error {
	_, err := s.ask(ctx, via, "remove", item)
	return err
}

func (s scriptShelf) Read(ctx context.Context, via int, items []Item) (map[string]string, error) {
	answers, err := s.ask(ctx, via, "get", items...)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for n, item := range items {
		if answers[n] != "" {
			values[item.Name] = answers[n]
		}
	}
	return values, nil
}

func (s scriptShelf) ask(ctx context.Context, via int, verb string, items ...Item) ([]string, error) {
	var orders strings.Builder
	for _, item := range items {
		fmt.Fprintln(&orders, s.store, verb, item.Name, item.Value)
	}
	return s.field.post(ctx, s.field.nodes[via], "/"+s.name, orders.String(), len(items))
}
