package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
)

// Request makes sure that a node has the module and files of a request, and completes its
// spec. holders are the nodes known to have them. The caller must close the files.
func Request(
	ctx context.Context, c *client.Client, req *spec.Request,
) (uploads []*File, holders []string, closeFiles func(), err error) {
	if IsHashBeginning(req.Module) {
		if req.Module, err = WholeHash(ctx, c, req.Module); err != nil {
			return nil, nil, nil, err
		}
	}
	if req.Spec.GetRedirect() != "" {
		req.Spec.Name = cmp.Or(req.Spec.Name, "redirect")
	}
	req.Spec.Name = cmp.Or(req.Spec.Name, NameFor(cmp.Or(req.Static, req.Module)))
	req.Spec.ModuleHash = req.Module
	var module []*File // empty if only its hash is known, or if an update keeps the module
	if !IsHash(req.Module) && req.Module != "" {
		file, err := openRequested(ctx, c, req)
		if err != nil {
			return nil, nil, nil, err
		}
		req.Spec.ModuleHash, req.Spec.Origin = file.Hash, file.Origin()
		module = append(module, file)
	}
	packed, err := Pack(c, req)
	closeFiles = func() {
		for _, file := range module {
			_ = file.Close() // it was only read
		}
		CloseAll(packed)
	}
	uploads = slices.Concat(module, packed)
	if err == nil && len(module) > 0 {
		err = module[0].CheckContainer(req)
	}
	if err == nil {
		err = InspectRequest(ctx, c, req.Spec, cmp.Or(req.Updated, req.Spec), module)
	}
	if err == nil {
		holders, err = EnsureAll(ctx, c, uploads)
	}
	if err != nil {
		closeFiles()
	}
	return uploads, holders, closeFiles, err
}

// openRequested opens the module of a request.
func openRequested(ctx context.Context, c *client.Client, req *spec.Request) (*File, error) {
	switch {
	case req.Module == localfile.Stdio:
		return openStdin(c.App.Reader)
	case oci.Is(req.Module):
		return Pull(ctx, c, req.Module)
	case IsProgram(req.Module):
		return new(Builder).Open(ctx, c, ProgramFor(req))
	}
	return OpenModule(req.Module)
}

// EnsureAll makes sure that the node at --addr stores all of these, and returns the nodes known to
// have them.
func EnsureAll(ctx context.Context, c *client.Client, all []*File) (holders []string, err error) {
	for _, file := range all {
		more, err := Ensure(ctx, c, file)
		if err != nil {
			return nil, err
		}
		holders = append(holders, more...)
	}
	NoteOlderEngine(ctx, c, all)
	return holders, nil
}

// Ensure makes sure that the node at --addr stores a module, and returns the nodes known to
// have it. If the module was already there, it returns none: then the voters have it too.
func Ensure(ctx context.Context, c *client.Client, m *File) ([]string, error) {
	stat, err := client.Ask(ctx, c, c.Modules.StatModule, &pb.StatModuleRequest{ModuleHash: m.Hash})
	if err != nil {
		return nil, err
	}
	if stat.GetPresent() {
		return nil, nil
	}
	return Push(ctx, c, m)
}

// PushAll uploads all of these, even if the node at --addr has them.
func PushAll(ctx context.Context, c *client.Client, all []*File) (holders []string, err error) {
	for _, file := range all {
		more, err := Push(ctx, c, file)
		if err != nil {
			return nil, err
		}
		holders = append(holders, more...)
	}
	return holders, nil
}

// Push uploads a module and returns the nodes that store it. After an interruption, it begins
// again.
func Push(ctx context.Context, c *client.Client, m *File) (holders []string, err error) {
	if err := m.packLate(); err != nil {
		return nil, err
	}
	if err := m.download(ctx, c); err != nil {
		return nil, err
	}
	progress := c.IO.Progress()
	defer progress.End()
	err = c.Transfer(ctx, modulewire.Patience, time.Duration(m.Size)*time.Second/pushRate, func(ctx context.Context) error {
		holders, err = pushOnce(ctx, c, m, progress)
		return err
	})
	if stalled, ok := errors.AsType[stall.Error](err); ok {
		err = rpc.Errorf(rpc.Timeout, "push %s: %w; check the network and `wasmatrix status`, and try again", m.Shown, stalled)
	}
	return holders, err
}

func pushOnce(ctx context.Context, c *client.Client, m *File, progress *output.Progress) ([]string, error) {
	if _, err := m.Seek(0, io.SeekStart); err != nil {
		return nil, fmt.Errorf("read the module: %w", err)
	}
	sent, size := uint64(0), uint64(m.Size)
	return modulewire.Push{Hash: m.Hash, Size: size, Chunks: modulewire.Chunks(m, m.Size), Sent: func(n int) {
		sent += uint64(n)
		progress.Show("pushing %s: %s of %s (%d%%)", m.Shown, output.Size(sent), output.Size(size), 100*sent/max(size, 1))
	}}.To(ctx, c.Modules)
}
