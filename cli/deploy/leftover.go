package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// databaseKind precedes the name of a database in a list of data.
const databaseKind = "database "

// leftBehind names what a new app would inherit through its name, unless that comes from the same
// project: from an app that was removed or cloned, or from a deploy that has failed.
func (r *Resolved) leftBehind(ctx context.Context, c *client.Client) ([]caution, error) {
	if r.deployed() != nil {
		return nil, nil
	}
	names, err := r.existingData(ctx, c)
	if err != nil {
		return nil, err
	}
	secrets, err := r.existingSecrets(ctx, c)
	if err != nil || len(names)+len(secrets) == 0 {
		return nil, err
	}
	kept, err := r.keptRecord(ctx, c)
	if err != nil {
		return nil, err
	}
	was := parseProject(kept[storenames.Project])
	if len(was) > 0 { // without a former app, somebody has set the secrets for this one
		names = append(names, secrets...)
	} else if names, err = r.withoutImports(ctx, c, names); err != nil {
		return nil, err
	}
	if len(names) == 0 || r.project.continues(was) {
		return nil, nil
	}
	text := fmt.Sprintf("%s is a new app, but gets data that exists: %.200s", r.source.App, strings.Join(names, ", "))
	if len(was) > 0 {
		text += fmt.Sprintf("; that comes from %s; %s", was, r.adviceOnProject(was))
	}
	return []caution{{text, required}}, nil
}

// withoutImports removes the databases that an operator has filled for the app. They have no
// owner. Neither have those that a deploy has created, but these have a record of migrations.
func (r *Resolved) withoutImports(ctx context.Context, c *client.Client, names []string) ([]string, error) {
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, databaseKind) }) {
		return names, nil
	}
	databases, err := r.databases()
	if err != nil {
		return nil, err
	}
	ctx, hangUp := context.WithTimeout(ctx, c.Timeout)
	defer hangUp()
	for _, d := range databases {
		n := slices.Index(names, databaseKind+d.GetName())
		if n < 0 || d.GetOwner() != "" {
			continue
		}
		run := restore.Connect(ctx, c.Data, d.GetProviderId(), d.GetName())
		migrated, err := run(ctx, capability.Statement{Text: "SELECT 1 FROM sqlite_schema WHERE name = 'wasmatrix_migrations'"})
		if err != nil {
			return nil, fmt.Errorf("look into database %s: %w", d.GetName(), err)
		}
		if len(migrated.Rows) == 0 {
			names = slices.Delete(names, n, n+1)
		}
	}
	return names, nil
}

// keptRecord returns what the cluster keeps with the data of an app that has no release.
func (r *Resolved) keptRecord(ctx context.Context, c *client.Client) (map[string]string, error) {
	kept, err := client.Ask(ctx, c, c.Data.GetStoreNames, &pb.GetStoreNamesRequest{App: r.source.App})
	if err != nil {
		return nil, fmt.Errorf("ask for the names of the data that %s has already: %w", r.source.App, err)
	}
	return kept.GetStores(), nil
}

// claimData records the project with the databases that the failed first deploy of an app has
// created, so that the next try knows them as its own.
func (r *Resolved) claimData(ctx context.Context, c *client.Client) {
	if r.deployed() != nil || r.source.isDev() || r.source.preview != nil {
		return
	}
	kept, err := r.keptRecord(ctx, c)
	if err == nil {
		req := &pb.SetStoreNamesRequest{App: r.source.App, Stores: map[string]string{}}
		maps.Copy(req.Stores, kept)
		req.Stores[storenames.Project] = r.project.record()
		_, err = client.Ask(ctx, c, c.Data.SetStoreNames, req)
	}
	if err != nil {
		c.IO.Remark("the next try may need --yes to use the database of this one: %s", err)
	}
}

// existingData names the databases, volumes, keys and blobs of the app's name that it would use.
func (r *Resolved) existingData(ctx context.Context, c *client.Client) (names []string, err error) {
	add := func(kind, name string) {
		if (access{name: name}).within(r.source.App) {
			names = append(names, kind+name)
		}
	}
	inDatabase := func(s *pb.InstanceSpec) bool { return s.GetQueue() != "" || s.GetVolume() != "" || fact.RunsObjects(s) }
	if len(r.providersOf(capability.TypeSQL))+len(r.migrations) > 0 || slices.ContainsFunc(fact.SpecsOf(r.Components), inDatabase) {
		databases, err := r.databases()
		if err != nil {
			return nil, err
		}
		for _, d := range databases {
			add(databaseKind, d.GetName())
		}
	}
	if len(r.providersOf(capability.TypeBlob)) > 0 {
		resp, err := client.Ask(ctx, c, c.Blobs.ListBlobBuckets, &pb.ListBlobBucketsRequest{})
		if err != nil {
			return nil, err
		}
		for _, b := range resp.GetBuckets() {
			add("the blobs in ", b.GetName())
		}
	}
	if buckets := r.keyBuckets(); len(buckets) > 0 {
		resp, err := client.Ask(ctx, c, c.Data.CheckBuckets, &pb.CheckBucketsRequest{Buckets: buckets})
		if err != nil {
			return nil, err
		}
		for _, b := range resp.GetInUse() {
			add("the keys in ", b.GetName())
		}
	}
	return names, nil
}

// existingSecrets names the stored secrets of the app's name that it would use.
func (r *Resolved) existingSecrets(ctx context.Context, c *client.Client) (names []string, err error) {
	used := slices.DeleteFunc(accessOf(r.source.App, r.Components), func(a access) bool {
		return a.kind != toSecret || !a.within(r.source.App)
	})
	if len(used) == 0 {
		return nil, nil
	}
	stored, err := c.FetchSecrets(ctx, "")
	for _, s := range stored {
		if slices.Contains(used, access{toSecret, s.GetName()}) {
			names = append(names, "the secret "+s.GetName())
		}
	}
	return names, err
}

// keyBuckets returns the buckets of keys of the app and of its components, and the buckets
// that its grants name.
func (r *Resolved) keyBuckets() (all []*pb.Bucket) {
	names := []string{r.source.App}
	for _, c := range r.Components {
		names = append(names, fact.ComponentName(r.source.App, c.GetName()))
	}
	for _, a := range accessOf(r.source.App, r.Components) {
		if a.kind == toKeys && !slices.Contains(names, a.name) && !strings.HasSuffix(a.name, "*") {
			names = append(names, a.name)
		}
	}
	for _, id := range r.providersOf(capability.TypeKV) {
		for _, name := range names {
			all = append(all, &pb.Bucket{ProviderId: id, Name: name})
		}
	}
	return all
}
