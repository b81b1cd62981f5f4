package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
)

// withConditions checks a condition, and has the server check that the blob stays as it is now.
// Servers know only two forms of conditions.
func (s *Store) withConditions(
	ctx context.Context, o minio.PutObjectOptions, bucket, key string, c capability.BlobCondition,
) (minio.PutObjectOptions, error) {
	if c == (capability.BlobCondition{}) {
		return o, nil
	}
	etag, err := s.etag(ctx, bucket, key)
	if err != nil {
		return o, err
	}
	if err := cmp.Or(c.Check(key, etag), s.supports(ctx, etag == "")); err != nil {
		return o, err
	}
	if etag == "" {
		o.SetMatchETagExcept(capability.AnyETag)
	} else {
		o.SetMatchETag(etag)
	}
	return o, nil
}

// explainWrite is like explain. It doesn't say that nothing was changed unless that is certain.
func (s *Store) explainWrite(w *s3client.Write, err error) error {
	if err == nil || !w.Unsure || s.repeats {
		return s.explain(err)
	}
	return capability.Errorf(capability.Timeout,
		"it is unknown whether the blob was changed, because an attempt got no clear answer; "+
			"read the blob before you try again (%w)", s.client.Explain(s.place.Name, err))
}

// support says which conditions a server checks.
type support struct{ create, replace bool }

// supports returns an error unless the server checks the condition for a new blob, or that for an
// existing one.
func (s *Store) supports(ctx context.Context, create bool) error {
	if err := s.Probe(ctx); err != nil {
		return err
	}
	if has := s.support.Load(); create && has.create || !create && has.replace {
		return nil
	}
	return capability.Errorf(capability.InvalidRequest, "%s lacks or ignores conditional writes, so nothing was stored; "+
		"leave out the condition, or use another service or the backend raft:", s.client.EndpointURL().Host)
}

// Probe finds out with a temporary object which conditions the server checks, unless that is known.
func (s *Store) Probe(ctx context.Context) error {
	if s.support.Load() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	name := path.Join(s.place.Prefix, ".wasmatrix-probe-"+rand.Text())
	if _, err := s.putEmpty(ctx, name, minio.PutObjectOptions{}); err != nil {
		return s.explain(err)
	}
	var absent, other minio.PutObjectOptions
	absent.SetMatchETagExcept(capability.AnyETag)
	other.SetMatchETag(strings.Repeat("0", 32))
	create, errCreate := s.putEmpty(ctx, name, absent)
	replace, errReplace := s.putEmpty(ctx, name, other)
	if err := s.client.RemoveObject(ctx, s.place.Name, name, minio.RemoveObjectOptions{}); err != nil {
		s.log.WarnContext(ctx, "can't delete an empty object that has tested the server", "path", name, "err", s.explain(err))
	}
	if err := cmp.Or(errCreate, errReplace); err != nil {
		return s.explain(err)
	}
	if s.support.CompareAndSwap(nil, &support{create, replace}) && (!create || !replace) {
		s.log.WarnContext(ctx, "the S3 server lacks or ignores conditional writes; guests that use them get an error")
	}
	return nil
}

// putEmpty writes an empty object, and reports whether its condition has prevented that. A server
// that rejects the form of the request has not checked the condition.
func (s *Store) putEmpty(ctx context.Context, name string, o minio.PutObjectOptions) (prevented bool, _ error) {
	o.DisableContentSha256, o.SendContentMd5 = true, true
	_, err := s.client.Client.PutObject(ctx, s.place.Name, name, bytes.NewReader(nil), 0, o)
	switch status := minio.ToErrorResponse(err).StatusCode; {
	case status == http.StatusPreconditionFailed:
		return true, nil
	case o.Header().Get("If-Match")+o.Header().Get("If-None-Match") == "":
	case status == http.StatusNotImplemented, status == http.StatusBadRequest:
		return false, nil
	}
	return false, err
}
