package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// askedAtOnce is about how many contents the voters are asked in one call.
const askedAtOnce = 1024

// needs reports whether S3 should keep a content for a name, or for this node's history.
func (r *round) needs(hash content.Hash) bool {
	return r.catalog.GetState() == stateS3 && (r.all.of(hash).is(used) || r.former.names(hash, r.limited))
}

// collect marks the entries that nothing needs as unused, and deletes the objects of those that
// were marked before the view and are still not needed.
func (r *round) collect(ctx context.Context) error {
	if err := r.former.update(ctx, r.view); err != nil {
		return err
	}
	var unused []entry
	work, began, ripens := newJobs(), time.Now(), time.Since(r.ripeningAt) > r.scaled(unusedKept)
	if ripens {
		r.ripe, r.ripeningAt = r.ripening, began
	}
	err := eachEntry(ctx, r.view, func(en entry) (err error) {
		switch needed := r.needs(en.hash); {
		case len(en.GetTrash()) > 0:
			err = work.start(ctx, 0, func() error { return r.empty(ctx, en) })
		case needed == en.GetUnused():
			en.Unused = !needed
			err = work.start(ctx, 0, func() error { return unlessChanged(r.writeEntry(ctx, en)) })
		case needed:
			return nil
		case en.revision > r.ripe && r.catalog.GetState() == stateS3:
			if r.again.Store(true); ripens {
				r.ripening = max(r.ripening, en.revision)
			}
		default:
			if unused = append(unused, en); len(unused) == askedAtOnce {
				err, unused = r.drop(ctx, work, unused), nil
			}
		}
		if time.Since(began) > sideWork+r.counting {
			return cmp.Or(err, errEnough)
		}
		return err
	})
	if err == nil && len(unused) > 0 {
		err = r.drop(ctx, work, unused)
	}
	return r.later(cmp.Or(work.wait(), err))
}

func unlessChanged(err error) error {
	if blob.Is(err, capability.Conflict) {
		return nil
	}
	return err
}

// drop deletes the objects of unused entries, unless the entry has changed since the view or the
// history of a voter names the content. Histories differ in length, so each voter must answer.
func (r *round) drop(ctx context.Context, work *jobs, unused []entry) error {
	req, kept := &pb.KeepBlobContentsRequest{OnlyAsk: true, AskHistory: true}, make([]bool, len(unused))
	for _, en := range unused {
		req.Contents = append(req.Contents, &pb.BlobVersion{Sha256: en.hash[:]})
	}
	for _, h := range r.holders() {
		if !h.votes || r.catalog.GetState() != stateS3 {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, sideWork)
		resp, err := r.keepOn(asking, h.Node, req)
		if cancel(); len(resp.GetKept()) != len(kept) {
			r.cfg.Log.DebugContext(ctx, "unused contents stay in S3 until all voters answer", "node", h.Name, "err", err)
			return errEnough
		}
		for n, named := range resp.GetKept() {
			kept[n] = kept[n] || named
		}
	}
	for n, en := range unused {
		if kept[n] {
			continue
		}
		err := work.start(ctx, 0, func() error {
			en.discard(en.GetObject(), en.GetNext())
			en.Object, en.Next, en.Doubted = "", "", false
			if err := r.writeEntry(ctx, en); err != nil {
				return unlessChanged(err)
			}
			return r.empty(ctx, en)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// empty deletes the objects in the trash of an entry. Nothing else deletes objects.
func (r *round) empty(ctx context.Context, en entry) error {
	var abandon bool
	r.update(func() { abandon = r.catalog.GetState() == stateEmptying && r.lasted(r.failing, abandonAfter) })
	if abandon && r.abandoned.Swap(r.catalog.revision) != r.catalog.revision {
		r.cfg.Log.WarnContext(ctx, "can't delete the former contents of blobs in S3; delete their folder yourself",
			"path", r.catalog.GetFolder()+folderIn+r.catalog.GetLocation())
	}
	for _, object := range en.GetTrash() {
		if !r.catalog.owns(object) || r.abandoned.Load() == r.catalog.revision {
			continue
		}
		if err := r.purge(ctx, en, object); err != nil {
			return fmt.Errorf("delete from S3: %w", err)
		}
	}
	_, err := r.editEntry(ctx, en.hash, func(now entry) {
		now.Trash = slices.DeleteFunc(now.Trash, func(object string) bool { return slices.Contains(en.GetTrash(), object) })
	})
	return err
}

func (r *round) purge(ctx context.Context, en entry, object string) error {
	at, err := r.cfg.Connect(ctx, r.catalog.GetLocation())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*s3Patience)
	defer cancel()
	r.requests.Add(2) // HEAD and DELETE
	kept, err := at.Client.Purge(ctx, at.Bucket, at.nameOf(en.place(object)))
	if err != nil {
		return at.Client.Explain(at.Bucket, err)
	}
	if kept {
		r.keepsVersionsIn.Store(r.catalog.GetLocation())
	}
	return nil
}
