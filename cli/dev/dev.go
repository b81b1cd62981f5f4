package dev

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cli/agent"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/statuspage"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

const (
	// maxDevNodes is the maximum number of nodes. One machine handles that many easily.
	maxDevNodes = 9
	// devReady is how long a node may take to join. Usually it takes a second.
	devReady = time.Minute
	// devLeave is the drain timeout. It is short because the whole cluster is discarded.
	devLeave = time.Second
)

// Run runs a cluster with the app or module of the command line, until a signal stops it.
func Run(c *cli.Context, build agent.Build) (err error) {
	nodes := c.Int("nodes")
	if nodes < 1 || nodes > maxDevNodes {
		return usage.Errorf(c, "--nodes %d: must be between 1 and %d", nodes, maxDevNodes)
	}
	level := new(slog.LevelVar)
	if err := level.UnmarshalText([]byte(c.String("log-level"))); err != nil {
		return usage.Errorf(c, "--log-level %q: must be debug, info, warn or error", c.String("log-level"))
	}
	// Guests and nodes write concurrently.
	c.App.Writer, c.App.ErrWriter = output.LockWriter(c.App.Writer), output.LockWriter(c.App.ErrWriter)
	client := client.New(c)
	app, err := newDevApp(client)
	if err != nil {
		return err
	}
	if app == nil && c.String("redirect") != "" {
		return usage.Errorf(c, "--redirect has no files to watch; start it with `wasmatrix run` in another terminal")
	}
	var module *devModule
	if app == nil && (c.Args().Present() || c.String("static") != "") {
		if module, err = newDevModule(client); err != nil {
			return err
		}
	}
	data, err := openData(c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, data.discard()) }()
	ctx, stop := exit.UntilSignal(c.Context, func(code int) {
		_ = data.discard() // os.Exit skips the deferred call
		os.Exit(code)
	})
	defer stop()
	ctx, hungUp := signal.NotifyContext(ctx, syscall.SIGHUP) // the terminal was closed
	defer hungUp()

	log := slog.New(slog.NewTextHandler(c.App.ErrWriter, &slog.HandlerOptions{Level: level}))
	cluster := &devCluster{dir: data.dir, token: data.token, build: build, log: log}
	defer func() {
		level.Set(slog.LevelError + 1) // nodes that stop simultaneously log errors about each other
		cluster.stop()
	}()
	for range nodes {
		if err := cluster.add(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	client.Dial(destination.Destination{Addr: cluster.socket()})
	defer client.Close()
	withdraw, found := cluster.offerSocket()
	defer withdraw()
	if app != nil { // in case that this process is killed
		if err := destination.RememberDevApps(app.app.App); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, rememberApps(context.WithoutCancel(ctx), client)) }()
	fate, tokenName := "delete its data", "dev"
	if data.kept {
		fate, tokenName = "keep its data in "+c.String("data-dir"), "dev-"+strings.ToLower(rand.Text()[:8]) // earlier tokens remain
		if err := stopLeftovers(ctx, client, app); err != nil {
			return err
		}
	}
	cluster.printAddresses(c.App.Writer)
	cluster.noteIngress(client)
	operator, err := statuspage.CreateToken(ctx, client, tokenName)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	page, err := statuspage.Offer(ctx, client, cluster.nodes[0].info.HTTPAddr, operator)
	if err != nil {
		return err
	}
	if !found {
		fmt.Fprintf(c.App.Writer, "To use other commands with this cluster: export WASMATRIX_ADDR=%s\n", cluster.socket())
	}
	fmt.Fprintf(c.App.Writer, "Press Ctrl-C to stop the cluster and %s.\n", fate)
	g.Go(page)
	g.Go(func() error { return cluster.wait(ctx) })
	programs := newPrograms(filepath.Join(data.dir, firstNode, "programs"))
	if app != nil {
		app.ingress, app.page, app.programs = cluster.nodes[0].info.Ingress, &cluster.page, programs
		app.start(ctx, g)
	}
	if module != nil {
		module.ingress, module.programs = cluster.nodes[0].info.Ingress, programs
		g.Go(func() error { return module.run(ctx) })
	}
	return g.Wait()
}
