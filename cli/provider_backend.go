package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// confirmBackend lists the data that a new backend would hide from guests, and asks. The caller
// calls done after the change.
func confirmBackend(ctx context.Context, c *client.Client, p *pb.Provider, backend string) (done func(), _ error) {
	done = func() {}
	loss, volumes := lossOf(ctx, c, p, backend)
	switch {
	case loss == "":
		return done, nil
	case c.IO.JSON: // a note must not precede an error
		done = func() { c.IO.Note("%s", loss) }
	default:
		c.IO.Note("%s", loss)
	}
	what := "change the backend of provider " + p.GetProviderId()
	if len(volumes) > 0 {
		return done, c.Confirm(what + ", and make files unreadable in the volume of " + restore.List(volumes))
	}
	return done, c.Confirm(what + ", and take its data away from guests")
}

// lossOf describes the data that stays behind, or returns "" if none does. volumes has the running
// processes whose volumes are among that data.
func lossOf(ctx context.Context, c *client.Client, p *pb.Provider, backend string) (loss string, volumes []string) {
	id, kind := p.GetProviderId(), p.GetProviderType()
	from, errFrom := capability.ParseBackend(kind, p.GetConfig()[capability.ConfigBackend])
	to, errTo := capability.ParseBackend(kind, backend)
	switch {
	case errFrom != nil || errTo != nil: // the cluster says what is wrong
		return "", nil
	case kind != capability.TypeKV && kind != capability.TypeSQL && kind != capability.TypeBlob, sameData(from, to):
		return "", nil
	case from.String() == capability.BackendMemory && p.GetState() == pb.ProviderState_PROVIDER_STATE_STOPPED:
		return "", nil
	case from.String() == capability.BackendMemory:
		return fmt.Sprintf("the keys of provider %s are only in memory, so changing its backend deletes them", id), nil
	case from.String() != capability.BackendRaft:
		return fmt.Sprintf("no data is copied: guests and volumes lose access to what provider %s has stored in %s", id, from), nil
	}
	stored, err := storedOnVoters(ctx, c, p)
	if err == nil && len(stored) == 0 {
		return "", nil
	}
	if err == nil && id == kind && kind != capability.TypeKV { // volumes use the default providers
		volumes, err = volumesIn(ctx, c, stored)
	}
	var names []string
	for name, size := range stored {
		names = append(names, fmt.Sprintf("%s (%s)", name, size))
	}
	what := restore.List(names)
	if err != nil { // people must be able to leave a backend that has failed
		what = fmt.Sprintf("it can't be listed (%s)", err)
	}
	loss = fmt.Sprintf("no data is copied: guests lose access to what provider %s has stored on the voters: %s; "+
		"`wasmatrix provider update %s --backend %s` brings it back", id, what, id, capability.BackendRaft)
	if to.S3 != nil {
		loss += "; to move the data to S3 and keep undo, clones and backups, use `wasmatrix blob move` instead"
	}
	return loss, volumes
}

// sameData reports whether two backends differ only in how they reach their data, such as in a
// password, or in some servers of a cluster.
func sameData(a, b capability.Backend) bool {
	switch {
	case a.S3 != nil && b.S3 != nil:
		return a.S3.Name == b.S3.Name && a.S3.Prefix == b.S3.Prefix && a.S3.Endpoint == b.S3.Endpoint
	case len(a.Hosts) == 0:
		return a.Scheme == b.Scheme
	}
	return a.Database == b.Database && a.DatabaseName == b.DatabaseName &&
		slices.ContainsFunc(a.Hosts, func(host string) bool { return slices.Contains(b.Hosts, host) })
}

// storedOnVoters returns the sizes of a provider's databases or buckets, by their names.
func storedOnVoters(ctx context.Context, c *client.Client, p *pb.Provider) (map[string]string, error) {
	sizes := map[string]string{}
	add := func(providerID, name, what string, size uint64) {
		if providerID == p.GetProviderId() {
			sizes[name] = what + ", " + output.Size(size)
		}
	}
	switch p.GetProviderType() {
	case capability.TypeSQL:
		resp, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{})
		for _, d := range resp.GetDatabases() {
			add(d.GetProviderId(), d.GetName(), "a database", d.GetSizeBytes())
		}
		return sizes, err
	case capability.TypeKV:
		resp, err := client.Ask(ctx, c, c.Data.ListKeyBuckets, &pb.ListKeyBucketsRequest{})
		for _, b := range resp.GetBuckets() {
			add(b.GetProviderId(), b.GetName(), "keys", uint64(b.GetUsedBytes()))
		}
		return sizes, err
	default:
		resp, err := client.Ask(ctx, c, c.Blobs.ListBlobBuckets, &pb.ListBlobBucketsRequest{})
		for _, b := range resp.GetBuckets() {
			add(b.GetProviderId(), b.GetName(), output.Count(int(b.GetBlobs()), "blob"), uint64(b.GetSizeBytes()))
		}
		return sizes, err
	}
}

// volumesIn returns the running processes whose volumes are among some databases or buckets.
func volumesIn(ctx context.Context, c *client.Client, stored map[string]string) (names []string, _ error) {
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{})
	if err != nil {
		return nil, err
	}
	for _, i := range list.Instances {
		name := i.GetSpec().GetName()
		if _, has := stored[capability.VolumeOf(name)]; has && i.GetSpec().GetVolume() != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, nil
}
