package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func showFiles(v *visit) (g.Node, error) {
	tops := map[string]string{}
	for _, c := range v.app.GetComponents() {
		if spec := c.GetSpec(); fact.OwnVolume(spec) != "" {
			tops[spec.GetName()] = spec.GetVolume()
		}
	}
	others := v.choose("Volume", slices.Sorted(maps.Keys(tops)))
	if others == nil {
		return empty("The app has no volume."), nil
	}
	var all []api.VolumeEntry
	top, last := tops[v.query.Get("in")], ""
	dir := cmp.Or(v.query.Get("path"), top)
	err := v.useVolume(v.r.Context(), func(ctx context.Context, c volumes.Cluster) (err error) {
		all, err = volumes.List(ctx, c, v.query.Get("in"), dir)
		return err
	})
	if err != nil {
		return others, err
	}
	all = slices.DeleteFunc(all, func(e api.VolumeEntry) bool { return e.Path <= v.query.Get("after") })
	table := h.Table(rows(all[:min(len(all), perPage)], func(e api.VolumeEntry) g.Node {
		to := map[string]string{"directory": v.at("files", "path", e.Path), "database": v.at("tables", "in", "sql/"+e.Database)}
		last = e.Path
		return h.Tr(cell("name", link(cmp.Or(to[e.Type], v.at("file", "path", e.Path)), foreignCode(filepath.Base(e.Path)))),
			cell("type", e.Type), cell("size", orDash(e.Type != "directory", size(uint64(e.SizeBytes)))),
			cell("modified", at(&e.Modified)))
	}, "name", "type", "size", "modified"))
	return g.Group{others,
		card("files", "Directory "+plain(dir), g.If(dir != top, h.P(link(v.at("files", "path", filepath.Dir(dir)), "Up"))),
			either(len(all) > 0, table, empty("No files.")), nextLink(len(all) > perPage, v.at("files", "path", dir, "after", last)),
			g.If(len(all) == 0 && dir != top, form(v.at("file", "path", dir), button("delete", "Delete")))),
		uploadForm(v.at("files", "path", dir),
			checkbox("confirmed", "Restart the process, and replace a file of that name", h.Required())),
	}, nil
}

func uploadFile(v *visit) (_ g.Node, err error) {
	file, err := v.upload()
	if err != nil {
		return nil, err
	}
	if v.field("confirmed") == "" || v.r.ContentLength < 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "an upload needs a length, and your consent to restart the process")
	}
	spool, err := v.s.cfg.Console.Spool(v.r.ContentLength)
	if err != nil {
		return nil, rpc.Errorf(rpc.ResourceExhausted, "this node can't take the file: %w", err)
	}
	dir := v.query.Get("path")
	length, err := io.Copy(spool, file)
	if err == nil {
		err = v.changeVolume(func(ctx context.Context, c volumes.Cluster) error {
			_, err := volumes.Put(ctx, c, v.query.Get("in"), spool.Name(), dir+"/"+file.FileName(), uploadedDatabase{c.Conn, length})
			return err
		})
	}
	return v.done(errors.Join(err, spool.Close(), os.Remove(spool.Name())), v.at("files", "path", dir))
}

func showFile(v *visit) (g.Node, error) {
	var copying sync.WaitGroup
	defer copying.Wait()
	from, to := io.Pipe()
	defer from.Close() // that ends the copy
	name := v.query.Get("path")
	copying.Go(func() {
		to.CloseWithError(v.useVolume(v.r.Context(), func(ctx context.Context, c volumes.Cluster) error {
			return volumes.Print(ctx, c, v.query.Get("in"), name, to)
		}))
	})
	return v.content(name, from, form("", button("delete", "Delete")))
}

func deleteFile(v *visit) (g.Node, error) {
	name := v.query.Get("path")
	back := v.at("files", "path", filepath.Dir(name))
	if question := v.unconfirmed("Restart the process, and delete "+name+"?", back); question != nil {
		return question, nil
	}
	err := v.changeVolume(func(ctx context.Context, c volumes.Cluster) error {
		return volumes.Remove(ctx, c, v.query.Get("in"), name)
	})
	return v.done(err, back)
}
