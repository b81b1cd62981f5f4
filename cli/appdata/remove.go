package appdata

import (
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// NoteKept says which data and secrets a removed app has left.
func NoteKept(ctx context.Context, c *client.Client, app string) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch p, err := present(ctx, c, app); {
	case err != nil: // the removal has succeeded
		c.IO.Remark("its data stays, if it has any")
	case !p.Empty():
		c.IO.Remark("its data stays until `wasmatrix app rm %s --data`: %s", app, p.contents())
	}
	noteSecrets(ctx, c, app)
}

func noteSecrets(ctx context.Context, c *client.Client, app string) {
	var names []string
	all, _ := c.FetchSecrets(ctx, "") // the command has succeeded, and its help says the same
	for _, s := range all {
		if fact.NamedAfter(app, s.GetName()) {
			names = append(names, s.GetName())
		}
	}
	if len(names) > 0 {
		c.IO.Remark("its secrets stay until `wasmatrix secret rm`: %s", restore.List(names))
	}
}

// checkPreviews returns an error that names the previews which have a copy of an app's data.
func checkPreviews(ctx context.Context, c *client.Client, app string) error {
	all, err := client.Ask(ctx, c, c.Previews.ListPreviews, &pb.ListPreviewsRequest{App: app})
	if err != nil {
		return fmt.Errorf("previews of %s may keep their copies of the data: %w", app, err)
	}
	var names []string
	for _, p := range all.GetPreviews() {
		names = append(names, p.GetApp())
	}
	if len(names) == 0 {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest, "these previews keep their copies of the data: %s; to erase those, remove each preview "+
		"with `wasmatrix app rm`, and then run `wasmatrix app erase-history %s`", restore.List(names), app)
}

func presentOfArgument(ctx context.Context, c *client.Client) (*plan, error) {
	args, err := usage.Exactly(c.Context, "APP")
	if err != nil {
		return nil, err
	}
	return present(ctx, c, args[0])
}

// Remove removes an app if it exists, and deletes its data.
func Remove(ctx context.Context, c *client.Client) error {
	p, err := presentOfArgument(ctx, c)
	if err != nil {
		return err
	}
	if !p.deployed() && p.Empty() {
		return rpc.Errorf(rpc.AppNotFound, "no app has the name %q, and no data; list apps with `wasmatrix app ls`", p.App)
	}
	if err := p.addDetails(ctx); err != nil {
		return err
	}
	p.describe()
	p.noteLeftOut(p.leftOut(ctx))
	if err := p.c.Confirm("remove " + p.App + " with its data"); err != nil {
		return err
	}
	return p.withFailover(ctx, func(ctx context.Context) error {
		_, _, err := deploy.CarryOutRelease(ctx, p.c, &pb.StartReleaseRequest{App: p.App, Removal: true})
		if err == nil {
			err = p.c.Persist(ctx, p.Survey)
		}
		if err == nil {
			progress := p.c.IO.Progress()
			progress.Show("deleting the data of %s", p.App)
			err = p.c.Persist(ctx, p.Apply)
			progress.End()
		}
		if err == nil && len(p.Buckets.GetBuckets()) > 0 {
			err = p.leaveTrace(ctx)
		}
		if err != nil {
			return fmt.Errorf("%w; run the same command again", err)
		}
		noteSecrets(ctx, p.c, p.App)
		if err := checkPreviews(ctx, p.c, p.App); err != nil { // the history has that data, too
			p.c.IO.Note("%s", restore.MessageOf(err))
		}
		var undoAt *time.Time
		if !p.Empty() {
			undoAt = p.noteUndo(ctx, p.Now, false)
			p.c.IO.Remark("to erase it for good: wasmatrix app erase-history %s", p.App)
		}
		return p.report(result{UndoAt: undoAt}, "%s was removed with its data.", p.App)
	})
}

// leaveTrace stores a record of the app if it has none, because deleted keys and blobs can't be
// listed. So [EraseHistory] can tell its name from a mistyped one.
func (p *plan) leaveTrace(ctx context.Context) error {
	kept, err := client.Ask(ctx, p.c, p.c.Data.GetStoreNames, &pb.GetStoreNamesRequest{App: p.App})
	if err == nil && len(kept.GetStores()) == 0 {
		req := &pb.SetStoreNamesRequest{App: p.App, Stores: map[string]string{storenames.Project: ""}}
		_, err = client.Ask(ctx, p.c, p.c.Data.SetStoreNames, req)
	}
	return err
}

// EraseHistory has the voters forget what the data of an app was before now. It fails afterwards if
// that data may still exist: in a preview, or under the name that the user meant.
func EraseHistory(ctx context.Context, c *client.Client) error {
	p, err := presentOfArgument(ctx, c)
	if err != nil {
		return err
	}
	req, known, err := p.erasure(ctx)
	if err != nil {
		return err
	}
	if err := p.c.Confirm("erase the history of " + p.App + " and its previews, so that nothing can be undone"); err != nil {
		return err
	}
	erased, err := client.Ask(ctx, c, c.Apps.EraseHistory, req)
	if err != nil {
		return err
	}
	if len(erased.GetPreviews()) > 0 {
		c.IO.Remark("this includes the history of its previews: %s", restore.List(erased.GetPreviews()))
	}
	if !p.deployed() && p.Empty() {
		_, err := client.Ask(ctx, c, c.Data.SetStoreNames, &pb.SetStoreNamesRequest{App: p.App})
		if err != nil {
			return fmt.Errorf("delete the names of its stores: %w", err)
		}
	}
	noteVersions(ctx, c)
	c.IO.Remark("snapshots and backups keep what they have")
	if !known && len(erased.GetPreviews()) == 0 {
		return rpc.Errorf(rpc.AppNotFound, "any history of %s is erased, but the cluster had no trace of such an app; "+
			"check the name, unless you have erased it before", p.App)
	}
	if err := checkPreviews(ctx, c, p.App); err != nil {
		return fmt.Errorf("the history of %s is erased, but %w", p.App, err)
	}
	return p.report(result{}, "The voters are erasing the history of %s. An offline voter does so when it returns.", p.App)
}

// erasure returns the request that erases the app's history. known reports whether the cluster has
// any trace of the app.
func (p *plan) erasure(ctx context.Context) (req *pb.EraseHistoryRequest, known bool, _ error) {
	c := p.c
	kept, err := client.Ask(ctx, c, c.Data.GetStoreNames, &pb.GetStoreNamesRequest{App: p.App})
	if err != nil {
		return nil, false, err
	}
	req, known = &pb.EraseHistoryRequest{App: p.App}, p.deployed() || !p.Empty() || len(kept.GetStores()) > 0
	for _, deleted := range []bool{false, true} {
		all, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Deleted: deleted})
		if err != nil {
			return nil, false, err
		}
		for _, d := range all.GetDatabases() {
			if fact.NamedAfter(p.App, d.GetName()) {
				known = true
			} else if d.GetOwner() == p.App && !p.Shared(d.GetName()) {
				req.Databases, known = append(req.Databases, d.GetProviderId()+"/"+d.GetName()), true
			}
		}
	}
	return req, known, nil
}

// noteVersions says so if erased contents stay in S3.
func noteVersions(ctx context.Context, c *client.Client) {
	switch resp, err := client.Ask(ctx, c, c.BlobStorage.GetBlobStorage, &pb.GetBlobStorageRequest{}); {
	case err != nil:
		c.IO.Remark("if the contents of blobs are in S3, `wasmatrix blob status` shows whether their bucket keeps versions of them")
	case resp.GetStorage().GetUse().GetKeepsVersions():
		c.IO.Remark("%s keeps the erased contents as versions that the cluster can't delete; expire them with a lifecycle rule",
			resp.GetStorage().GetUrl())
	}
}
