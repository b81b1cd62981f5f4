package upload

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime"
)

// Inspect describes the module of a spec, and records in the spec what kind it is. kind
// says how the module will run. It asks the cluster only about a process that is not in the files.
func Inspect(ctx context.Context, c *client.Client, spec, kind *pb.InstanceSpec, files []*File) (runtime.Description, error) {
	var what runtime.Description
	switch n := slices.IndexFunc(files, func(f *File) bool { return f.Hash == spec.GetModuleHash() && f.File != nil }); {
	case n >= 0:
		what, _ = runtime.Describe(files[n], files[n].Size) // the node explains what is wrong with a module
	case kind.GetProcess() && spec.GetModuleHash() != "":
		resp, err := client.Ask(ctx, c, c.Catalog.ListCatalog, &pb.ListCatalogRequest{})
		if err != nil {
			return what, err
		}
		for _, entry := range resp.GetModules() {
			if m := entry.GetModule(); m.GetModuleHash() == spec.GetModuleHash() {
				what = runtime.Description{Kind: m.GetKind(), Imports: m.GetImports(), Exports: m.GetExports()}
			}
		}
	}
	spec.WasiProcess, spec.HasDependencies = kind.GetProcess() && what.Kind == runtime.KindComponent, what.IsBundle
	spec.LocksFiles = what.LocksFiles
	return what, nil
}

// WantsProcess reports whether a module looks like a server, but would answer requests with CGI.
func WantsProcess(kind *pb.InstanceSpec, what runtime.Description) bool {
	return what.MayListen && !what.HandlesHTTP() && fact.ServesHTTP(kind) && !kind.GetProcess()
}

// InspectRequest is [Inspect] for commands without an app file.
func InspectRequest(ctx context.Context, c *client.Client, spec, kind *pb.InstanceSpec, module []*File) error {
	what, err := Inspect(ctx, c, spec, kind, module)
	if WantsProcess(kind, what) {
		c.IO.Note("the module can listen on a port, but runs once for each request, as a CGI program; if it is a server, add --process")
	}
	return err
}
