package agent

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/logging"
	"github.com/wasmatrix/wasmatrix/node"
)

// reloadableSetting is a setting that a running node can change.
type reloadableSetting struct {
	flag  string
	apply func(to *node.Tunable, from *node.Config)
}

// reloadable returns the settings that a running node can change. All others require a restart.
func reloadable() []reloadableSetting {
	return []reloadableSetting{
		{"label", func(to *node.Tunable, from *node.Config) { to.Labels = from.Labels }},
		{"max-instances", func(to *node.Tunable, from *node.Config) { to.MaxInstances = from.MaxInstances }},
		{"max-memory", func(to *node.Tunable, from *node.Config) { to.MaxMemory = from.MaxMemory }},
		{"max-cpu", func(to *node.Tunable, from *node.Config) { to.MaxCPU = from.MaxCPU }},
		{"node-loss-grace", func(to *node.Tunable, from *node.Config) { to.NodeLossGrace = from.NodeLossGrace }},
		{"drain-timeout", func(to *node.Tunable, from *node.Config) { to.DrainTimeout = from.DrainTimeout }},
		{"log-level", func(*node.Tunable, *node.Config) {}}, // set directly in reload
	}
}

// Reloadable reports whether a running node can change the setting of a flag.
func Reloadable(flag string) bool {
	return slices.ContainsFunc(reloadable(), func(s reloadableSetting) bool { return s.flag == flag })
}

// reloader reloads the configuration of a running node.
type reloader struct {
	command *cli.Context
	build   Build
	log     *logging.Log
	node    string
	start   *settings    // the settings that the node was started with
	tuned   node.Tunable // last sent to the node

	mu    sync.Mutex       // guards the fields below
	since map[string]value // settings that were changed since the start
}

func newReloader(c *cli.Context, build Build, start *settings, cfg node.Config, log *logging.Log) *reloader {
	return &reloader{
		command: c, build: build, log: log, node: cfg.NodeName,
		start: start, tuned: cfg.Tunable, since: map[string]value{},
	}
}

// atHangup reloads the configuration on each SIGHUP, until ctx ends or stop is called. It sends
// changed settings to the returned channel.
func (r *reloader) atHangup(ctx context.Context) (_ <-chan node.Tunable, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	hangups, changes, ended := make(chan os.Signal, 1), make(chan node.Tunable), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		defer close(ended)
		for {
			select {
			case <-hangups:
			case <-ctx.Done():
				return
			}
			if !r.reload() {
				continue
			}
			select {
			case changes <- r.tuned:
			case <-ctx.Done():
				return
			}
		}
	}()
	return changes, func() {
		cancel()
		<-ended
		signal.Stop(hangups)
	}
}

// reload reloads the configuration and reports whether there are changes to send to the node. An
// invalid configuration changes nothing.
func (r *reloader) reload() bool {
	log := r.log.Logger().With("node", r.node)
	if r.start.String("config") == "" {
		log.Info("ignoring SIGHUP: the node was started without --config, so there is nothing to reload")
		return false
	}
	next, err := checkedSettings(r.command, r.build)
	var cfg node.Config
	if err == nil {
		cfg, err = nodeConfig(next, r.build)
	}
	level := r.log.Level.Level()
	if err == nil {
		level, err = logging.ParseLevel(next.String("log-level"))
	}
	if err != nil {
		log.Error("the new configuration is invalid; keeping the current settings", "err", err)
		return false
	}
	r.log.Level.Set(level) // overrides `wasmatrix operator log-level`
	changed := 0
	for _, f := range next.Command.Flags {
		name := f.Names()[0]
		before, after := r.now(f), next.value(f)
		if before.text == after.text {
			continue
		}
		table := reloadable()
		i := slices.IndexFunc(table, func(c reloadableSetting) bool { return c.flag == name })
		if i < 0 {
			log.Warn("this setting takes effect after a restart", "setting", name, "value", after.shown, "was", before.shown)
			continue
		}
		changed++
		table[i].apply(&r.tuned, &cfg)
		r.mu.Lock()
		r.since[name] = after
		r.mu.Unlock()
		log.Info("setting changed", "setting", name, "value", after.shown, "was", before.shown)
	}
	log.Info("configuration reloaded", "path", next.String("config"), "settings", changed)
	return changed > 0
}

// now returns the current value of a setting in the running node.
func (r *reloader) now(f cli.Flag) value {
	r.mu.Lock()
	defer r.mu.Unlock()
	if changed, ok := r.since[f.Names()[0]]; ok {
		return changed
	}
	return r.start.value(f)
}

// describe writes a table of all current settings, with secrets removed.
func (r *reloader) describe(w io.Writer) error {
	var rows [][]string
	for _, f := range r.start.Command.Flags {
		if name := f.Names()[0]; !slices.Contains(CommandLineOnly, name) || r.start.given(name) {
			v := r.now(f)
			rows = append(rows, []string{name, v.shown, cmp.Or(v.from, "default")})
		}
	}
	return output.Table(w, []output.Column{{Heading: "SETTING"}, {Heading: "VALUE"}, {Heading: "FROM"}}, rows)
}
