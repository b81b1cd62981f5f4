package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/component"
)

// addBundle makes one module of a component and its dependencies.
func (r *Resolved) addBundle(ctx context.Context, c *client.Client, one appComponent) error {
	req, source := one.request, r.source.origin(one.Name).Source
	if source.URL == "" && (req.Module == "" || upload.IsHash(req.Module) || upload.IsProgram(req.Module)) {
		return rpc.Errorf(rpc.InvalidRequest, "dependencies need a module that is a WebAssembly component, in a file or an image")
	}
	main, err := readModule(ctx, c, req.Module, source.URL, source.Digest)
	if err != nil {
		return err
	}
	var all []component.Dependency
	for _, d := range one.Dependencies {
		wasm, err := r.readDependency(ctx, c, d)
		if err != nil {
			return blameDependency(one, d.Name, fmt.Errorf("dependency %s: %w", d.Name, err))
		}
		all = append(all, component.Dependency{Name: d.Name, Export: d.Export, Inherits: d.Inherits, Wasm: wasm})
	}
	bundle, err := component.Bundle(main, all)
	if wrong, ok := errors.AsType[*component.DependencyError](err); ok {
		return blameDependency(one, wrong.Name, err)
	}
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	file, err := upload.OpenCopy(bytes.NewReader(bundle), "the module with its dependencies")
	if err != nil {
		return err
	}
	file.Shown = one.Name
	r.modules[bundleKey(one.Name)], req.Spec.ModuleHash = file, file.Hash
	for n := range all {
		all[n].Wasm = nil
	}
	r.dependencies[one.Name] = all
	return nil
}

func bundleKey(name string) string { return "bundle of " + name }

// readDependency returns its content. Of a range of versions, it takes the newest, as Spin does.
func (r *Resolved) readDependency(ctx context.Context, c *client.Client, d appfile.Dependency) ([]byte, error) {
	if d.Versions == nil {
		return readModule(ctx, c, r.source.fileOrImage(d.Module), d.URL, d.Digest)
	}
	tags, err := upload.Tags(ctx, c, d.Module)
	if err != nil {
		return nil, fmt.Errorf("%w; an exact version, such as \"=1.2.0\", needs no list", err)
	}
	tag := d.Versions.Newest(tags)
	if tag == "" {
		return nil, fmt.Errorf("no tag of %s meets the version %q; change it, or publish such a version", d.Module, d.Versions)
	}
	return readModule(ctx, c, d.Module+":"+tag, "", "")
}

func blameDependency(one appComponent, name string, err error) error {
	n := slices.IndexFunc(one.Dependencies, func(d appfile.Dependency) bool { return d.Name == name })
	return appfile.Problems{{Place: one.Dependencies[n].Place, Message: fmt.Sprintf("component %s: %s", one.Name, err)}}
}

// readModule returns the content of a file or an image, or else of a URL with a digest.
func readModule(ctx context.Context, c *client.Client, module, url, digest string) ([]byte, error) {
	var file *upload.File
	var err error
	switch {
	case url != "":
		file, err = upload.FromURL(ctx, c, url, digest)
	case isImage(module):
		file, err = upload.Download(ctx, c, module)
	default:
		file, err = upload.OpenModule(module)
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.NewSectionReader(file, 0, file.Size))
}
