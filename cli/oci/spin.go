package oci

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/wasmatrix/wasmatrix/cli/output"
)

const (
	// spinAppType is the media type of the description of a Spin app, which Spin calls a locked app.
	spinAppType = "application/vnd.fermyon.spin.application.v1+config"
	// spinArchiveType is the media type of a layer with all files of a component.
	spinArchiveType = "application/vnd.wasm.content.bundle.v1.tar+gzip"
	// maxSpinFiles is how many files the layers of a Spin app may have.
	maxSpinFiles = 100_000
)

var errSpinAppTooLarge = invalid("the app is larger than %s; leave some files out with exclude_files", output.Size(maxImage))

// IsSpinApp reports whether `spin registry push` has written the image.
func (i *Image) IsSpinApp() bool { return i.spinApp().Digest != "" }

// spinApp returns the blob with the locked app. It is a layer, or the configuration if the image is
// from an early version of Spin.
func (i *Image) spinApp() ocispec.Descriptor {
	for _, blob := range append(slices.Clone(i.manifest.Layers), i.manifest.Config) {
		if blob.MediaType == spinAppType {
			return blob
		}
	}
	return ocispec.Descriptor{}
}

// LockedApp returns the JSON that describes a Spin app.
func (i *Image) LockedApp(ctx context.Context) ([]byte, error) {
	raw, err := i.readJSON(ctx, i.spinApp(), maxJSON)
	return raw, explain(ctx, "pull", i.Reference, err)
}

// HasLayer reports whether a layer has a digest.
func (i *Image) HasLayer(sum string) bool {
	return slices.ContainsFunc(i.manifest.Layers, func(layer ocispec.Descriptor) bool { return layer.Digest.String() == sum })
}

// Extract writes the modules and files of a Spin app that have some digests into dir, and returns
// their paths by digest. Each is a layer or a file in an archive. Digests that the image lacks are
// left out. The image has no say in the paths.
func (i *Image) Extract(ctx context.Context, digests []string, dir string, progress Progress) (map[string]string, error) {
	e := &extraction{unpacker: unpacker{maxImage}, dir: dir, missing: map[string]bool{}, found: map[string]string{}}
	for _, sum := range digests {
		e.missing[sum] = true
	}
	return e.found, explain(ctx, "pull", i.Reference, i.extract(ctx, e, progress))
}

func (i *Image) extract(ctx context.Context, e *extraction, progress Progress) error {
	var layers, archives []ocispec.Descriptor
	for _, layer := range i.manifest.Layers {
		if e.missing[layer.Digest.String()] {
			layers = append(layers, layer)
		} else if layer.MediaType == spinArchiveType {
			archives = append(archives, layer)
		}
	}
	if _, err := checkSize(i.manifest.Layers); err != nil {
		return errSpinAppTooLarge
	}
	done, total := int64(0), int64(0)
	for _, layer := range slices.Concat(layers, archives) {
		total += layer.Size
	}
	for n, layer := range slices.Concat(layers, archives) {
		if len(e.missing) == 0 {
			break
		}
		f, err := i.open(ctx, layer, func(size int64) {
			done += size
			progress(done, total)
		})
		if err != nil {
			return err
		}
		if n < len(layers) { // it stays as it is, even if the file is itself an archive
			err = e.add(ctx, &limited{f, &e.left})
		} else {
			err = e.walk(f, func(_ string, content *bufio.Reader) error {
				if content == nil {
					return ctx.Err()
				}
				return e.add(ctx, content)
			})
		}
		if _ = f.Close(); errors.Is(err, errUnpacksTooLarge) { // it was only read
			return errSpinAppTooLarge
		} else if err != nil {
			return err
		}
	}
	return nil
}

// An extraction collects the content with some digests in a directory.
type extraction struct {
	unpacker

	dir     string
	missing map[string]bool
	found   map[string]string // paths by digest
	seen    int               // layers and files of archives
}

// add keeps some content if its digest is missing.
func (e *extraction) add(ctx context.Context, content io.Reader) error {
	if e.seen++; e.seen > maxSpinFiles {
		return invalid("the image has more than %d files; leave some out with exclude_files", maxSpinFiles)
	}
	f, err := os.CreateTemp(e.dir, "content-")
	if err != nil {
		return err
	}
	digester := digest.SHA256.Digester()
	_, err = io.Copy(io.MultiWriter(f, digester.Hash()), content)
	if err := cmp.Or(err, f.Close(), ctx.Err()); err != nil {
		return err
	}
	sum := digester.Digest().String()
	if !e.missing[sum] {
		return os.Remove(f.Name())
	}
	delete(e.missing, sum)
	e.found[sum] = f.Name()
	return nil
}
