package oci

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"

	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Limits of an image.
const (
	maxJSON     = 4 << 20 // bytes of a manifest or a configuration
	maxImage    = 1 << 30 // bytes of all layers, both before and after they are unpacked
	maxLayers   = 1000
	maxIndexes  = 3 // one inside the other
	shownChoice = 5 // how many names an error lists
)

// Image is a manifest in a registry.
type Image struct {
	// Reference has the digest that the registry shows for the tag. That may be one of an index.
	Reference

	manifest manifest
	cache    cache
	remote   func() *remote.Repository // connects at the first call
}

// manifest is an image's manifest or an index, in the format of OCI or of Docker.
type manifest struct {
	Config    ocispec.Descriptor   `json:"config"`
	Layers    []ocispec.Descriptor `json:"layers"`
	Manifests []ocispec.Descriptor `json:"manifests"`
}

// Resolve returns the image that a reference names. A client asks for each tag only once, and not
// at all for a digest that is in the cache.
func (c *Client) Resolve(ctx context.Context, ref Reference) (*Image, error) {
	if known := c.resolved[ref]; known != nil {
		return known, nil
	}
	connecting := context.WithoutCancel(ctx) // the image may outlive ctx; the patience limits it
	i := &Image{
		Reference: ref, cache: cacheOf(c.config.CacheDir, ref),
		remote: sync.OnceValue(func() *remote.Repository { return c.connect(connecting, ref) }),
	}
	if err := i.resolve(ctx); err != nil {
		return nil, explain(ctx, "pull", ref, err)
	}
	prune(c.config.CacheDir)
	c.resolved[ref] = i
	return i, nil
}

func (i *Image) resolve(ctx context.Context) error {
	raw, err := i.readManifest(ctx, i.version())
	if errors.Is(err, errdef.ErrNotFound) {
		return i.notFound(ctx)
	}
	if err != nil {
		return err
	}
	i.Digest = digest.FromBytes(raw)
	for range maxIndexes + 1 {
		if i.manifest, err = parseManifest(raw); err != nil || len(i.manifest.Manifests) == 0 {
			return err
		}
		chosen, err := choosePlatform(i.manifest.Manifests)
		if err != nil {
			return err
		}
		if raw, err = i.readManifest(ctx, chosen.Digest.String()); err != nil {
			return err
		}
	}
	return invalid("the image has more than %d indexes inside each other; give the digest of the manifest", maxIndexes)
}

// readManifest returns the manifest with a tag or a digest.
func (i *Image) readManifest(ctx context.Context, version string) ([]byte, error) {
	if sum, err := digest.Parse(version); err == nil {
		if f := i.cache.open(sum); f != nil {
			defer f.Close()
			return io.ReadAll(io.LimitReader(f, maxJSON))
		}
	}
	desc, body, err := i.remote().FetchReference(ctx, version)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if desc.Size > maxJSON {
		return nil, invalid("the manifest is larger than %s; check the name of the registry", output.Size(maxJSON))
	}
	raw, err := content.ReadAll(body, desc) // the library has compared desc with a digest in version
	if err != nil {
		return nil, err
	}
	f, err := i.cache.fill(desc.Digest, func(f *os.File) error {
		_, err := f.Write(raw)
		return err
	})
	if err != nil {
		return nil, err
	}
	return raw, f.Close()
}

// notFound says what the registry has instead.
func (i *Image) notFound(ctx context.Context) error {
	if i.Digest != "" {
		return rpc.Errorf(rpc.ModuleNotFound, "the registry has no image with this digest; "+
			"use the digest of the image, not the hash of its module")
	}
	var tags []string
	enough := errors.New("one page is enough")
	_ = i.remote().Tags(ctx, "", func(page []string) error { // not every registry lists tags
		tags = page
		return enough
	})
	if len(tags) == 0 {
		return rpc.Errorf(rpc.ModuleNotFound, "the registry has no such repository or tag; check the name")
	}
	slices.Sort(tags)
	slices.Reverse(tags)
	return rpc.Errorf(rpc.ModuleNotFound, "the repository has no such tag; it has %s", someOf(tags))
}

// parseManifest reads a manifest, and checks its digests and sizes.
func parseManifest(raw []byte) (m manifest, err error) {
	if err := json.Unmarshal(raw, &m); err != nil {
		return m, invalid("the answer is no manifest of an image (%w); check the name of the registry", err)
	}
	if len(m.Layers) > maxLayers {
		return m, invalid("the image has %d layers, and the limit is %d; put its files into archives", len(m.Layers), maxLayers)
	}
	parts := slices.Concat(m.Layers, m.Manifests)
	if len(parts) == 0 {
		return m, invalid("the manifest has no layers, or has Docker's format 1; push the image again with a current tool")
	}
	if m.Config.Digest != "" {
		parts = append(parts, m.Config)
	}
	for _, d := range parts {
		if d.Digest.Validate() != nil || d.Size < 0 {
			return m, invalid("the manifest has a part with the digest %.80q and the size %d; push the image again", d.Digest, d.Size)
		}
	}
	return m, nil
}

// choosePlatform returns the first manifest of an index that is for WebAssembly, or else the only
// one.
func choosePlatform(all []ocispec.Descriptor) (ocispec.Descriptor, error) {
	var others []ocispec.Descriptor
	var names []string
	for _, d := range all {
		switch p := cmp.Or(d.Platform, &ocispec.Platform{}); {
		case strings.HasPrefix(p.Architecture, "wasm"), strings.HasPrefix(strings.ToLower(p.OS), "wasi"):
			return d, nil
		case p.OS != "unknown": // Docker stores attestations under that name
			others, names = append(others, d), append(names, cmp.Or(strings.Trim(p.OS+"/"+p.Architecture, "/"), d.Digest.String()))
		}
	}
	if len(others) == 1 {
		return others[0], nil
	}
	return ocispec.Descriptor{}, invalid("the image is not for WebAssembly, but for %s; build it for the platform wasi/wasm, "+
		"or give the digest of one manifest", cmp.Or(someOf(names), "no platform"))
}

// checkSize returns the size of some layers, or an error if they are too large to download.
func checkSize(layers []ocispec.Descriptor) (total int64, err error) {
	for _, layer := range layers {
		if total += min(layer.Size, maxImage+1); total > maxImage {
			return 0, invalid("the image is larger than %s; push only the module, with `wasmatrix module push`", output.Size(maxImage))
		}
	}
	return total, nil
}

// open returns a layer or a configuration, from the cache or else from the registry. It calls
// received with the number of bytes that have just arrived.
func (i *Image) open(ctx context.Context, blob ocispec.Descriptor, received func(int64)) (*os.File, error) {
	if f := i.cache.open(blob.Digest); f != nil {
		received(blob.Size)
		return f, nil
	}
	return i.cache.fill(blob.Digest, func(f *os.File) (err error) {
		to := &counter{Writer: f, added: received}
		for range retries + 1 {
			if err = i.download(ctx, blob, to); !errors.Is(err, errBroken) || ctx.Err() != nil {
				break
			}
		}
		return err
	})
}

// download appends what is missing of a blob.
func (i *Image) download(ctx context.Context, blob ocispec.Descriptor, to *counter) error {
	body, err := i.remote().Blobs().Fetch(ctx, blob)
	if err != nil {
		return err
	}
	defer body.Close()
	if seeker, ok := body.(io.Seeker); ok { // the registry serves ranges
		_, err = seeker.Seek(to.total, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, body, to.total)
	}
	if err == nil {
		_, err = io.CopyN(to, body, blob.Size-to.total)
	}
	if _, local := errors.AsType[*fs.PathError](err); err == nil || local {
		return err
	}
	return fmt.Errorf("%w after %s of %s: %w", errBroken, output.Size(uint64(to.total)), output.Size(uint64(blob.Size)), err)
}

// readJSON returns a configuration.
func (i *Image) readJSON(ctx context.Context, blob ocispec.Descriptor, limit int64) ([]byte, error) {
	if blob.Size > limit {
		return nil, invalid("the configuration of the image is larger than %s; make it smaller", output.Size(uint64(limit)))
	}
	f, err := i.open(ctx, blob, func(int64) {})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}

// counter counts the bytes that are written.
type counter struct {
	io.Writer

	total int64
	added func(int64)
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.Writer.Write(b)
	c.total += int64(n)
	c.added(int64(n))
	return n, err
}

// someOf lists the first names, and counts the others.
func someOf(all []string) string {
	var names []string
	for _, name := range all[:min(len(all), shownChoice)] {
		names = append(names, fmt.Sprintf("%.128s", name))
	}
	if more := len(all) - shownChoice; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
