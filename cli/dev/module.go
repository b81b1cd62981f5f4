package dev

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/launch"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// devSettle is how long a file must be unchanged before it is read: compilers write it in
	// chunks.
	devSettle = 200 * time.Millisecond
	// devPatience is how long a file may be incomplete before that is reported.
	devPatience = 2 * time.Second
	// devRest is how long to wait for the remaining output of stopped instances.
	devRest = time.Second
)

// devModule runs the module in a file. When the file or the files for the guest change, it starts
// new instances and then stops the old ones.
type devModule struct {
	client *client.Client

	path     string
	static   bool   // path is a directory of static files, not a module
	image    bool   // path is the name of an image, which is not watched
	ingress  string // where the cluster receives HTTP requests
	programs *programs

	content string             // hashes of the running module and its files; empty before the first start
	running []string           // the ids of its instances
	stop    context.CancelFunc // stops following their output
	outputs sync.WaitGroup     // one goroutine per followed instance
	ending  atomic.Bool        // set while the running instances are being stopped
}

// newDevModule returns the module that the command line names.
func newDevModule(c *client.Client) (*devModule, error) {
	req, err := spec.ForRun(c.Context)
	if err != nil {
		return nil, err
	}
	if upload.IsHash(req.Module) || upload.IsHashBeginning(req.Module) {
		return nil, usage.Errorf(c.Context, "%s: must be a file; a new cluster has no modules to refer to by hash", req.Module)
	}
	if req.Module == localfile.Stdio {
		return nil, usage.Errorf(c.Context, "-: must be a file, because dev watches it; `wasmatrix run` also reads standard input")
	}
	if oci.Is(req.Module) {
		return &devModule{client: c, path: req.Module, image: true, stop: func() {}}, nil
	}
	path, err := filepath.Abs(cmp.Or(req.Static, req.Module))
	if err != nil {
		return nil, err
	}
	return &devModule{client: c, path: path, static: req.Static != "", stop: func() {}}, nil
}

// run runs the module until ctx ends. Without --watch it returns an error if the module fails to
// start.
func (d *devModule) run(ctx context.Context) error {
	defer d.outputs.Wait()
	defer func() { d.stop() }()
	if !d.client.Bool("watch") || d.image {
		if err := d.replace(ctx); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	}
	if d.isProgram() {
		return d.runProgram(ctx)
	}
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch %s: %w", d.path, err)
	}
	defer watcher.Close()
	// Watch the directory, not the file: many programs write a new file and rename it.
	if err := watcher.Add(filepath.Dir(d.path)); err != nil {
		return fmt.Errorf("watch %s: %w", filepath.Dir(d.path), err)
	}
	timer := time.NewTimer(0) // start the module immediately
	defer timer.Stop()
	partial := false // the file was incomplete at the last check
	for {
		select {
		case e := <-watcher.Events:
			if filepath.Clean(e.Name) == d.path || d.isInFiles(e.Name) {
				partial = false
				timer.Reset(devSettle)
			}
		case err := <-watcher.Errors:
			d.client.IO.Note("some file changes may have been missed: %s", err)
			timer.Reset(devSettle)
		case <-timer.C:
			why := errors.Join(d.watchFiles(watcher), d.checkFile())
			if why != nil && !partial { // the compiler may still be writing
				partial = true
				timer.Reset(devPatience)
				continue
			}
			if why == nil {
				why = d.replace(ctx)
			}
			if why != nil && ctx.Err() == nil {
				d.client.IO.Note("%s: %s; %s", filepath.Base(d.path), why, d.fallback())
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// watchFiles watches the directories of --files, including new ones below them.
func (d *devModule) watchFiles(w *fsnotify.Watcher) error {
	directories, err := spec.ParseFiles(d.client.Context)
	if d.static {
		directories = append(directories, spec.Directory{Dir: d.path})
	}
	for _, in := range directories {
		if in.Name != "" { // editors replace a file, which ends a watch of the file itself
			absolute, failed := filepath.Abs(in.Dir)
			err = errors.Join(err, failed, w.Add(filepath.Dir(absolute)))
		}
		err = errors.Join(err, filepath.WalkDir(in.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.IsDir() {
				return err
			}
			absolute, err := filepath.Abs(path)
			return errors.Join(err, w.Add(absolute))
		}))
	}
	return err
}

// isInFiles reports whether a path is in a directory of --files or --static.
func (d *devModule) isInFiles(path string) bool {
	if below, err := filepath.Rel(d.path, path); d.static && err == nil {
		return filepath.IsLocal(below)
	}
	return slices.ContainsFunc(d.client.StringSlice("files"), func(given string) bool {
		dir, err := filepath.Abs(spec.ParseDirectory(given).Dir)
		below, outside := filepath.Rel(dir, path)
		return err == nil && outside == nil && filepath.IsLocal(below)
	})
}

func (d *devModule) fallback() string {
	if d.content == "" {
		return "waiting for the file to change"
	}
	return "the previous module keeps running"
}

// replace starts the current content of the file, and then stops the previous module.
func (d *devModule) replace(ctx context.Context) error {
	req, err := spec.ForRun(d.client.Context) // generates new instance ids
	if err != nil {
		return err
	}
	req.Private = keptData(d.client.Context)
	var module []*upload.File // empty for static files
	if !d.static {
		file, err := d.open(ctx, req)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := file.CheckContainer(req); err != nil {
			return err
		}
		if file.IsPool && !spec.AsksForPool(d.client.Context) && len(req.Spec.GetHttp()) == 0 {
			if err := d.client.Set("http", "/"); err != nil { // with a route, the server is a process
				return err
			}
			return d.replace(ctx)
		}
		module, req.Spec.ModuleHash, req.Spec.Origin = append(module, file), file.Hash, file.Origin()
	}
	if err := d.prepareHTTP(req.Spec, module); err != nil {
		return err
	}
	if req.Spec.Name == "" {
		req.Spec.Name = upload.NameFor(d.path)
	}
	packed, err := upload.Pack(d.client, req)
	if err != nil {
		return err
	}
	defer upload.CloseAll(packed)
	content := req.Spec.GetModuleHash()
	for _, p := range packed {
		content += p.Hash
	}
	if content == d.content {
		return nil
	}
	if err := upload.InspectRequest(ctx, d.client, req.Spec, req.Spec, module); err != nil {
		return err
	}
	holders, err := upload.EnsureAll(ctx, d.client, append(packed, module...))
	if err != nil {
		return err
	}
	d.ending.Store(len(d.running) > 0) // the cluster may stop them as soon as others replace them
	started, failures, err := launch.Start(ctx, d.client, req, holders)
	if err == nil && len(failures) > 0 {
		logs.ShowLastLines(ctx, d.client, failures[0].GetInstanceId())
		err = launch.FailureOf(failures, len(started)+len(failures))
	}
	if err == nil {
		err = launch.CrashOf(started)
	}
	if err != nil {
		d.ending.Store(false)
		return errors.Join(err, d.end(ctx, idsOfInstances(started)))
	}
	if len(d.running) > 0 {
		if err := d.end(ctx, d.running); err != nil {
			return err
		}
		d.finish()
		d.ending.Store(false)
		if d.static || strings.HasPrefix(d.content, req.Spec.GetModuleHash()) {
			d.client.IO.Note("the files of %s changed; it has the new ones", filepath.Base(d.path))
		} else {
			d.client.IO.Note("%s changed; the new module is running", filepath.Base(d.path))
		}
	}
	if d.content == "" {
		launch.NoteRoutes(d.client, "http://"+d.ingress, req.Spec.GetHttp())
	}
	d.content, d.running = content, idsOfInstances(started)
	d.showAll(ctx, started)
	return nil
}

func (d *devModule) isProgram() bool { return !d.static && !d.image && upload.IsProgram(d.path) }

// open opens the module. Without --http, a Go program serves requests if it can.
func (d *devModule) open(ctx context.Context, req *spec.Request) (*upload.File, error) {
	if d.image {
		return upload.Download(ctx, d.client, d.path)
	}
	if !d.isProgram() {
		return upload.OpenModule(d.path)
	}
	program := upload.ProgramFor(req)
	if program.Kind == gobuild.Command && req.Spec.GetSchedule() == "" {
		program.Kind = gobuild.Detect
	}
	return new(d.programs.builder()).Open(ctx, d.client, program)
}

// showAll prints the output of new instances in the background.
func (d *devModule) showAll(ctx context.Context, started []*pb.Instance) {
	following, stop := context.WithCancel(ctx)
	d.stop = stop
	printer := logs.NewPrinter(d.client)
	for _, i := range started {
		printer.Add(i.GetInstanceId())
	}
	for _, i := range started {
		d.outputs.Go(func() { d.show(following, i, printer) })
	}
}

// prepareHTTP lets new instances that serve HTTP requests take over from the running ones. A module
// that can only handle requests gets all of them if there is no --http, and so do static files, and
// scripts without a schedule or queue.
func (d *devModule) prepareHTTP(spec *pb.InstanceSpec, module []*upload.File) error {
	if len(spec.GetHttp()) == 0 {
		serves := jsbuild.Is(d.path) && fact.KindOf(spec) == fact.Command
		for _, file := range module {
			what, err := runtime.Describe(file, file.Size)
			if err != nil || !what.OnlyHandlesHTTP() && !serves {
				return err
			}
		}
		spec.Http, spec.RestartPolicy = []*pb.HTTPRoute{{Path: "/"}}, nil
	}
	spec.Replaces = d.running
	return nil
}

// finish waits for the remaining output of the stopped instances, at most devRest.
func (d *devModule) finish() {
	hurry := time.AfterFunc(devRest, d.stop)
	d.outputs.Wait()
	hurry.Stop()
	d.stop()
}

// end stops instances.
func (d *devModule) end(ctx context.Context, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	_, err := client.Ask(ctx, d.client, d.client.Control.StopInstance, &pb.StopInstanceRequest{Refs: ids})
	return err
}

// show prints what an instance writes, until it ends.
func (d *devModule) show(ctx context.Context, i *pb.Instance, printer *logs.Printer) {
	err := (&logs.Follower{Client: d.client, Ref: i.GetInstanceId(), Show: printer.Of(i), Remark: d.client.IO.Note}).Run(ctx)
	switch {
	case ctx.Err() != nil, d.ending.Load():
	case err != nil:
		d.client.IO.Note("can't follow the output of instance %s: %s", i.GetInstanceId(), err)
	default:
		d.client.IO.Note("instance %s has ended; `wasmatrix inspect %s` shows why", i.GetInstanceId(), i.GetInstanceId())
	}
}

func idsOfInstances(all []*pb.Instance) []string {
	ids := make([]string, 0, len(all))
	for _, i := range all {
		ids = append(ids, i.GetInstanceId())
	}
	return ids
}

// checkFile returns an error if the file is not a complete module, for example because it is still
// being written.
func (d *devModule) checkFile() error {
	if d.static {
		return nil
	}
	if info, err := os.Stat(d.path); err == nil && (info.Size() > upload.MaxModule || !info.Mode().IsRegular()) {
		return nil // the upload says what is wrong, without holding the file in memory
	}
	raw, err := os.ReadFile(d.path)
	if err != nil {
		return err
	}
	return checkSections(raw)
}

// checkSections returns an error if raw doesn't consist of complete sections. It doesn't check
// their content.
func checkSections(raw []byte) error {
	if !bytes.HasPrefix(raw, []byte(wasmbin.Magic)) || len(raw) < wasmbin.HeaderSize {
		return errors.New("not a WebAssembly module: the magic number is missing")
	}
	for r := (wasmbin.Reader{Bytes: raw, At: wasmbin.HeaderSize}); r.More(); {
		if id := r.Byte(); r.Sized().Err != nil {
			return fmt.Errorf("the module ends within section %d", id)
		}
	}
	return nil
}
