package oci

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"
	"oras.land/oras-go/v2/registry/remote/retry"
)

// Artifact is a module to push.
type Artifact struct {
	Content io.ReaderAt
	Hash    string
	Size    int64
	Name    string    // of its file
	Created time.Time // it is a part of the image, and so of its digest
	// Component is nil for a core module.
	Component *Component
}

// Component lists the interfaces of a component.
type Component struct {
	Imports []string `json:"imports"`
	Exports []string `json:"exports"`
}

// wasmConfig is the configuration in the CNCF's layout.
type wasmConfig struct {
	Created      time.Time  `json:"created"`
	Architecture string     `json:"architecture"`
	OS           string     `json:"os"`
	LayerDigests []string   `json:"layerDigests"`
	Component    *Component `json:"component,omitempty"`
}

// Push stores a module under a tag, and returns the reference with the digest of the image.
func (c *Client) Push(ctx context.Context, ref Reference, a Artifact, progress Progress) (Reference, error) {
	sum, err := c.push(ctx, ref, a, progress)
	err = explain(ctx, "push", ref, err)
	ref.Digest = sum
	return ref, err
}

func (c *Client) push(ctx context.Context, ref Reference, a Artifact, progress Progress) (digest.Digest, error) {
	if ref.Digest != "" {
		return "", invalid("the digest follows from the content; give only a tag")
	}
	if !begins(bufio.NewReader(io.NewSectionReader(a.Content, 0, a.Size)), 0, wasmMagic) {
		return "", invalid("%s is not WebAssembly; give the .wasm file that the compiler has written", a.Name)
	}
	config := wasmConfig{
		Created: a.Created.UTC().Truncate(time.Second), Architecture: "wasm", OS: "wasip1", LayerDigests: []string{a.Hash},
	}
	if a.Component != nil { // readers want lists, not null
		config.OS = "wasip2"
		config.Component = &Component{append([]string{}, a.Component.Imports...), append([]string{}, a.Component.Exports...)}
	}
	rawConfig, err := json.Marshal(config)
	if err != nil {
		return "", invalid("describe %s: %w", a.Name, err)
	}
	m := ocispec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest,
		Config: content.NewDescriptorFromBytes(wasmConfigType, rawConfig),
		Layers: []ocispec.Descriptor{{
			MediaType: wasmLayerType, Digest: digest.Digest(a.Hash), Size: a.Size,
			Annotations: map[string]string{ocispec.AnnotationTitle: a.Name},
		}},
	}
	raw, err := json.Marshal(m)
	if err != nil {
		return "", invalid("describe %s: %w", a.Name, err)
	}
	to, desc := c.connect(ctx, ref), content.NewDescriptorFromBytes(m.MediaType, raw)
	ctx = auth.AppendRepositoryScope(ctx, to.Reference, auth.ActionPull, auth.ActionPush) // one token for all requests
	if err := pushBlob(ctx, to, m.Layers[0], a.Content, progress); err != nil {
		return "", err
	}
	if err := pushBlob(ctx, to, m.Config, bytes.NewReader(rawConfig), func(int64, int64) {}); err != nil {
		return "", err
	}
	return desc.Digest, to.PushReference(ctx, desc, bytes.NewReader(raw), ref.Tag)
}

// pushBlob uploads a blob unless the registry has it. The library can't repeat the upload of a
// file, so a broken or refused one starts again here.
func pushBlob(ctx context.Context, to *remote.Repository, blob ocispec.Descriptor, from io.ReaderAt, progress Progress) error {
	if exists, err := to.Blobs().Exists(ctx, blob); err != nil || exists {
		return err
	}
	for attempt := 0; ; attempt++ {
		sent := &counter{Writer: io.Discard}
		sent.added = func(int64) { progress(sent.total, blob.Size) }
		err := to.Blobs().Push(ctx, blob, io.TeeReader(io.NewSectionReader(from, 0, blob.Size), sent))
		broken, isBroken := errors.AsType[*url.Error](err)
		switch {
		case ctx.Err() != nil:
			return err
		case isBroken && attempt == retries:
			return fmt.Errorf("%w: %w", errBroken, broken.Err)
		case isBroken:
			continue
		case attempt == retries || !isRefusedUpload(err):
			return err
		}
		select {
		case <-time.After(retry.DefaultBackoff(attempt, nil)):
		case <-ctx.Done():
		}
	}
}

// isRefusedUpload reports whether a busy registry has refused the content of a blob.
func isRefusedUpload(err error) bool {
	e, ok := errors.AsType[*errcode.ErrorResponse](err)
	return ok && e.Method == http.MethodPut &&
		(e.StatusCode == http.StatusTooManyRequests || e.StatusCode >= http.StatusInternalServerError)
}
