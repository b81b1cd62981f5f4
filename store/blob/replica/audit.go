package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// A leader lists its folder after firstAudit, and then every auditEvery.
const (
	firstAudit = 10 * time.Minute
	auditEvery = 6 * time.Hour
)

var errArchived = errors.New("objects in S3 are archived, and can't be read; remove the lifecycle rule that archives them. " +
	"The cluster replaces those that a disk has. Restore the others at the service, or run `wasmatrix operator repair`")

func (e *Engine) runAudits(ctx context.Context) {
	for next := time.Now().Add(e.scaled(firstAudit)); e.rest(ctx, time.Minute, nil); {
		select {
		case <-e.mover.doubted: // objects seldom vanish alone
			next = time.Time{}
		default:
		}
		if !e.leads() || time.Now().Before(next) {
			continue
		}
		if err := e.audit(ctx); err == nil || errors.Is(err, errArchived) { // the mover warns of those
			next = time.Now().Add(e.scaled(auditEvery))
		} else if next = time.Now().Add(e.scaled(firstAudit)); ctx.Err() == nil {
			e.cfg.Log.WarnContext(ctx, "can't check the contents of blobs in S3; retrying", "err", err)
		}
	}
}

// audit lists the cluster's folder if this node leads. It doubts the objects that are missing or
// archived or have another size, and clears the doubts about good ones. It returns errArchived at
// its end if it has found such objects.
func (e *Engine) audit(ctx context.Context) (found error) {
	if !e.leads() || !e.InS3() {
		return nil
	}
	view, err := e.cfg.Keys.View(ctx)
	if err != nil {
		return err
	}
	defer view.Close()
	c, err := readCatalog(view.Find)
	if err != nil || c.GetState() != stateS3 {
		return err
	}
	at, err := e.cfg.Connect(ctx, c.GetLocation())
	if err != nil {
		return err
	}
	folder, formerWorks := &listing{engine: e, at: at}, true
	err = eachEntry(ctx, view, func(en entry) error {
		if !c.owns(en.GetObject()) {
			if formerWorks && en.GetDoubted() {
				formerWorks = e.clearDoubt(ctx, c, en) // its bucket may be gone for good
			}
			return nil
		}
		state, err := folder.inspect(ctx, en)
		if state == archived {
			found = errArchived
		}
		switch {
		case err != nil:
		case state == present && en.GetDoubted():
			e.clearDoubt(ctx, c, en)
		case state != present && !en.GetDoubted():
			err = e.doubt(ctx, en.hash, en.GetObject())
		}
		return err
	})
	if err != nil {
		return err
	}
	return found
}

// s3IsAway reports whether a read has just failed.
func (e *Engine) s3IsAway() bool {
	failed := e.s3Failed.Load()
	return failed != nil && time.Since(*failed) < awayAfter
}

// auditDeleted doubts the missing objects of the deleted contents that a restore needs. Nobody has
// read those lately. A clone of current contents costs no request.
func (e *Engine) auditDeleted(ctx context.Context, c catalog, needed []*request) error {
	if e.s3IsAway() {
		return errSilent
	}
	view, err := e.cfg.Keys.View(ctx)
	if err != nil {
		return err
	}
	defer view.Close()
	if err := e.former.update(ctx, view); err != nil {
		return err
	}
	work := newJobs()
	for _, req := range needed {
		en, err := readEntry(view.Find, content.Hash(req.GetVersion().GetSha256()))
		if err == nil && c.readable(en) && e.former.names(en.hash, false) {
			err = work.start(ctx, 0, func() error { return e.auditOne(ctx, c, en) })
		}
		if err != nil {
			return errors.Join(err, work.wait())
		}
	}
	return work.wait()
}

func (e *Engine) auditOne(ctx context.Context, c catalog, en entry) error {
	at, err := e.cfg.Connect(ctx, c.locationOf(en.GetObject()))
	if err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, max(confirmTime, e.scaled(confirmTime)))
	defer cancel()
	switch state, err := e.inspect(asking, at, en); {
	case err != nil:
		e.s3Failed.Store(new(time.Now()))
		return err
	case state != present:
		return e.reportDoubt(ctx, en)
	}
	return nil
}

// listing looks up many objects of a folder with few requests.
type listing struct {
	engine *Engine
	at     S3
	page   map[string]minio.ObjectInfo
	last   string // the last name in the page
	ended  bool
}

// inspect is like [Engine.inspect], for entries in the order of their hashes.
func (l *listing) inspect(ctx context.Context, en entry) (objectState, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*s3Patience)
	defer cancel()
	name := l.at.nameOf(en.place(en.GetObject()))
	if !l.ended && l.last < name {
		if err := l.turnTo(ctx, en); err != nil {
			return missing, fmt.Errorf("list the objects in S3: %w", l.at.Client.Explain(l.at.Bucket, err))
		}
	}
	switch o, listed := l.page[name]; {
	case listed && o.Size == content.FileSize(en.GetSizeBytes()) && !isArchive(o.StorageClass):
		return present, nil
	case !listed && en.GetDoubted():
		return missing, nil
	case isArchive(o.StorageClass) && en.GetDoubted():
		return archived, nil
	}
	return l.engine.inspect(ctx, l.at, en) // some servers list new objects late
}

func (l *listing) turnTo(ctx context.Context, en entry) error {
	folder, _ := en.place(en.GetObject())
	l.page = map[string]minio.ObjectInfo{}
	l.engine.requests.Add(1)
	for o := range l.at.Client.ListObjectsIter(ctx, l.at.Bucket, minio.ListObjectsOptions{
		Prefix: l.at.nameOf(folder, "") + "/", StartAfter: l.at.nameOf(folder, en.hash.String()), Recursive: true,
		MaxKeys: capability.MaxList,
	}) {
		l.page[o.Key], l.last = o, o.Key
		if o.Err != nil || len(l.page) == capability.MaxList {
			return o.Err
		}
	}
	l.ended = true
	return ctx.Err()
}

// clearDoubt reads a doubted object, and trusts it again if it is good. S3 may deny an object for a
// moment, and a deleted blob often has no other copy. It reports whether it could tell.
func (e *Engine) clearDoubt(ctx context.Context, c catalog, en entry) bool {
	err := e.readObject(ctx, c, en)
	if err == nil {
		_, err = e.editEntry(ctx, en.hash, func(now entry) { now.Doubted = now.GetDoubted() && now.GetObject() != en.GetObject() })
	}
	if err == nil || blob.Is(err, capability.NotFound) {
		return true
	}
	e.cfg.Log.DebugContext(ctx, "can't check a doubted object in S3; it stays doubted", "err", err)
	return false
}

// readObject returns NotFound unless the object of an entry has its content, and isn't archived.
func (e *Engine) readObject(ctx context.Context, c catalog, en entry) error {
	location := c.locationOf(en.GetObject())
	if location == "" {
		return errNoFile
	}
	at, err := e.cfg.Connect(ctx, location)
	if err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, s3Patience)
	defer cancel()
	if state, err := e.inspect(asking, at, en); err != nil {
		return err
	} else if state != present {
		return errNoFile
	}
	o, err := e.openObject(ctx, en.hash, s3Patience, false)
	if err != nil {
		return err
	}
	defer o.Close()
	for n := range blob.Pieces(en.GetSizeBytes()) {
		if _, err := o.Piece(n); err != nil {
			return err
		}
	}
	return nil
}
