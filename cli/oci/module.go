package oci

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// The media types of the CNCF's layout for Wasm artifacts.
const (
	wasmLayerType  = "application/wasm"
	wasmConfigType = "application/vnd.wasm.config.v0+json"
)

// maxModules is how many files of an image may be WebAssembly.
const maxModules = 1000

// Module is the WebAssembly of an image.
type Module struct {
	*os.File

	Hash      string
	Size      int64
	Container Container
}

// Container describes what a container of an image would give its module.
type Container struct {
	Variables []string // only their names
	Args      []string
	HasFiles  bool
}

// ModuleHash returns the hash of the module if the manifest tells it, or else "".
func (i *Image) ModuleHash() string {
	if layers := i.wasmLayers(); len(layers) == 1 && !i.IsSpinApp() {
		return layers[0].Digest.String()
	}
	return ""
}

// wasmLayers returns the layers whose types say that they are WebAssembly: those of wkg and wash,
// of Spin, and of earlier versions of wasmCloud.
func (i *Image) wasmLayers() []ocispec.Descriptor {
	return slices.DeleteFunc(slices.Clone(i.manifest.Layers), func(layer ocispec.Descriptor) bool {
		return layer.MediaType != wasmLayerType && !strings.HasSuffix(layer.MediaType, "+wasm")
	})
}

// Module downloads the image and returns its module, which may have up to limit bytes. The caller
// must close it.
func (i *Image) Module(ctx context.Context, limit int64, progress Progress) (*Module, error) {
	m, err := i.module(ctx, limit, progress)
	return m, explain(ctx, "pull", i.Reference, err)
}

func (i *Image) module(ctx context.Context, limit int64, progress Progress) (*Module, error) {
	layers := i.wasmLayers()
	switch {
	case len(layers) > 1 && i.IsSpinApp():
		return nil, invalid("the image is a Spin app with several components; run it with `wasmatrix deploy`")
	case len(layers) == 1 && layers[0].Size > limit:
		return nil, tooLarge(limit)
	case len(layers) == 0:
		layers = i.manifest.Layers
	}
	total, err := checkSize(layers)
	if err != nil {
		return nil, err
	}
	found, done := &search{unpacker: unpacker{maxImage}, modules: map[string]place{}}, int64(0)
	for _, layer := range layers {
		f, err := i.open(ctx, layer, func(n int64) {
			done += n
			progress(done, total)
		})
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if err := found.add(f, cmp.Or(layer.Annotations[ocispec.AnnotationTitle], layer.Digest.String())); err != nil {
			return nil, err
		}
	}
	name, container, err := i.choose(ctx, found)
	if err != nil {
		return nil, err
	}
	m, err := found.modules[name].extract(limit)
	if err == nil {
		m.Container = container
	}
	return m, err
}

// choose returns the name of the module that the image runs, and how it runs it.
func (i *Image) choose(ctx context.Context, found *search) (name string, c Container, err error) {
	names := slices.Sorted(maps.Keys(found.modules))
	if len(names) == 0 {
		var types []string
		for _, layer := range i.manifest.Layers {
			types = append(types, layer.MediaType)
		}
		slices.Sort(types)
		return "", c, invalid("the image has no WebAssembly in its layers (%s); wasmatrix runs modules and components, "+
			"not containers", someOf(slices.Compact(types)))
	}
	config, err := i.containerConfig(ctx)
	if err != nil {
		return "", c, err
	}
	command := slices.Concat(config.Entrypoint, config.Cmd)
	for n, word := range command {
		if !path.IsAbs(word) {
			word = path.Join("/", config.WorkingDir, word)
		}
		if word = path.Clean(word); name == "" && slices.Contains(names, word) {
			name, c.Args = word, command[n+1:]
		}
	}
	if name == "" && len(names) > 1 {
		return "", c, invalid("the image has several modules (%s); name one as its ENTRYPOINT, or push each as an image of its own",
			someOf(names))
	}
	if name == "" && len(command) > 0 { // the command is found through PATH, or is a link
		c.Args = command[1:]
	}
	for _, variable := range config.Env {
		if variable, _, _ = strings.Cut(variable, "="); variable != "PATH" { // Docker adds it
			c.Variables = append(c.Variables, variable)
		}
	}
	c.HasFiles = found.hasFiles && len(command) > 0 // artifacts have no command, but may have a license
	return cmp.Or(name, names[0]), c, nil
}

// containerConfig returns how a container of the image would run. Artifacts don't say that.
func (i *Image) containerConfig(ctx context.Context) (ocispec.ImageConfig, error) {
	var parsed struct {
		Config ocispec.ImageConfig `json:"config"`
	}
	types := []string{ocispec.MediaTypeImageConfig, "application/vnd.docker.container.image.v1+json"}
	if blob := i.manifest.Config; len(i.wasmLayers()) > 0 || !slices.Contains(types, blob.MediaType) || blob.Digest == "" {
		return parsed.Config, nil
	}
	raw, err := i.readJSON(ctx, i.manifest.Config, maxJSON)
	if err != nil {
		return parsed.Config, err
	}
	if err := json.Unmarshal(raw, &parsed); err != nil {
		return parsed.Config, invalid("the configuration of the image is damaged (%w); build and push the image again", err)
	}
	return parsed.Config, nil
}

// A search finds the WebAssembly in the layers of an image, as they lie on top of each other.
type search struct {
	unpacker

	modules  map[string]place // by path, or by the title of a layer that isn't an archive
	hasFiles bool             // other than modules
}

// A place is an entry of a layer.
type place struct {
	layer io.ReaderAt
	entry int
}

// add searches the next layer.
func (s *search) add(layer io.ReaderAt, title string) error {
	entry := 0
	return s.walk(layer, func(name string, content *bufio.Reader) error {
		entry++
		dir, base := path.Split(name)
		if removed, whiteout := strings.CutPrefix(base, ".wh."); whiteout {
			if removed != ".wh..opq" { // which removes all of dir
				delete(s.modules, dir+removed)
				dir += removed + "/"
			}
			maps.DeleteFunc(s.modules, func(name string, p place) bool { return p.layer != layer && strings.HasPrefix(name, dir) })
			return nil
		}
		name = cmp.Or(name, title)
		if delete(s.modules, name); content == nil {
			return nil
		}
		if begins(content, 0, wasmMagic) {
			s.modules[name] = place{layer, entry}
		} else {
			s.hasFiles = true
		}
		if len(s.modules) > maxModules {
			return invalid("the image has more than %d modules; push the one to run as an image of its own", maxModules)
		}
		return nil
	})
}

// extract copies the entry to a temporary file.
func (p place) extract(limit int64) (*Module, error) {
	f, err := localfile.Temporary(os.TempDir())
	if err != nil {
		return nil, err
	}
	m, sum, entry := &Module{File: f}, digest.SHA256.Digester(), 0
	err = (&unpacker{maxImage}).walk(p.layer, func(_ string, content *bufio.Reader) (err error) {
		if entry++; entry == p.entry {
			m.Size, err = io.Copy(io.MultiWriter(f, sum.Hash()), io.LimitReader(content, limit+1))
		}
		return err
	})
	if err == nil && m.Size > limit {
		err = tooLarge(limit)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	m.Hash = sum.Digest().String()
	return m, nil
}

func tooLarge(limit int64) error {
	return invalid("the module is larger than %s, the maximum size of a module", output.Size(uint64(limit)))
}
