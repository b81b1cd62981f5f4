package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/logging"
	"github.com/wasmatrix/wasmatrix/node"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Build identifies the build of the binary.
type Build struct {
	Version string
	Commit  string
}

// Run runs a node until a signal stops it. With --check-config, it only checks the settings.
func Run(c *cli.Context, build Build) (err error) {
	if c.Bool("check-config") {
		return checkConfig(c, build)
	}
	defer func() {
		if err != nil && toJournal(c) { // the caller writes the rest of the line
			fmt.Fprint(c.App.ErrWriter, logging.Priority(slog.LevelError))
		}
	}()
	node.CreatePrivateFiles()
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may go away
	s, err := readSettings(c)
	if err != nil {
		return err
	}
	if err := runNode(c, build, s); err != nil {
		return &Failure{err, s.String("log-format"), errors.Is(err, errDeleteData) && underSystemd()}
	}
	return nil
}

// Failure is the error that ended a node, with the format of its log.
type Failure struct {
	error

	LogFormat string
	// Final means that systemd must not start the node again.
	Final bool
}

func (e *Failure) Unwrap() error { return e.error }

// errDeleteData ends the error of a node that was removed or revoked.
var errDeleteData = errors.New("`wasmatrix cluster remove HOST` deletes it over SSH")

func runNode(c *cli.Context, build Build, s *settings) error {
	log, err := newLog(s)
	if err != nil {
		return s.invalid(err)
	}
	defer log.Level.Close()
	cfg, err := nodeConfig(s, build)
	if err != nil {
		return s.invalid(err)
	}
	cfg.Log, cfg.Logging = log.Logger(), log
	systemd, err := newSupervisor(cfg)
	if err != nil {
		return err
	}
	cfg.Pulse = systemd.pulse()
	ctx, stop := exit.UntilSignal(c.Context, os.Exit)
	defer stop()
	cfg.Ready = func(info node.Info) {
		systemd.ready(info)
		logNextSteps(cfg.Log.With("node", info.NodeName), cfg, info)
	}
	reload := newReloader(c, build, s, cfg, log)
	cfg.Settings = reload.describe
	changes, stopReloading := reload.atHangup(ctx)
	defer stopReloading()
	cfg.Changes = changes
	if err = node.Run(ctx, cfg); err == nil {
		return nil
	}
	// Under the unit, the usual path is only a link, and the directory has the cluster's keys.
	if dir, unknown := filepath.EvalSymlinks(cfg.DataDir); unknown == nil && node.WasRemoved(dir, err) {
		err = fmt.Errorf("%w. That directory is %s; %w", err, dir, errDeleteData)
	}
	systemd.failed(err)
	return err
}

// newLog returns the log of a node, which writes to stderr.
func newLog(s *settings) (*logging.Log, error) {
	level, err := logging.ParseLevel(s.String("log-level"))
	if err != nil {
		err = fmt.Errorf("--log-level %w", err)
	}
	log, wrongFormat := logging.New(logging.Config{
		Level: level, Format: s.String("log-format"), Out: s.App.ErrWriter, Journal: toJournal(s.Context),
	})
	if wrongFormat != nil {
		wrongFormat = fmt.Errorf("--log-format %w", wrongFormat)
	}
	return log, errors.Join(err, wrongFormat)
}

// logNextSteps logs the node's addresses and the commands to type next.
func logNextSteps(log *slog.Logger, cfg node.Config, info node.Info) {
	log.Info("ready", "node_id", info.NodeID, "cluster_id", info.ClusterID, "rpc_addr", info.RPCAddr)
	here := "" // what tells commands on this host where the node is
	if dir, err := destination.LocalDir(); err != nil || dir != cfg.DataDir {
		here = " --addr " + rpc.SocketScheme + rpc.SocketPath(cfg.DataDir)
	}
	log.Info("next: view the cluster", "command", "wasmatrix members"+here, "page", "wasmatrix ui"+here)
	if cfg.Bind == "127.0.0.1" {
		log.Info("this node is reachable from this host only; to add other hosts, set --bind to an address that they can reach")
		return
	}
	log.Info("next: add another host", "command", "wasmatrix join-token"+here)
}
