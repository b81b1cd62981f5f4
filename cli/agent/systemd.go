package agent

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/journal"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/node"
)

const (
	// notifyEvery is the maximum time between status updates; a short watchdog timeout reduces it.
	notifyEvery = 10 * time.Second
	// notifiesPerTimeout is the number of updates per watchdog timeout. A busy host may delay one, not
	// three.
	notifiesPerTimeout = 3
	// leaveMargin is added to the drain timeout: stopping the node's components takes time, too.
	leaveMargin = 15 * time.Second
)

func underSystemd() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// toJournal reports whether journald reads the log. If that can't be told, the lines stay plain.
func toJournal(c *cli.Context) bool {
	is, _ := journal.StderrIsJournalStream()
	return is && c.App.ErrWriter == os.Stderr
}

// supervisor reports the node's state to systemd (see sd_notify(3)). It signals readiness when the
// node has joined, and pings the watchdog while the node is healthy. Without NOTIFY_SOCKET in the
// environment it does nothing.
type supervisor struct {
	log   *slog.Logger
	every time.Duration // 0 if the node doesn't run under systemd
	join  []string

	joined atomic.Bool
}

// newSupervisor reads the environment variables that systemd sets. It returns an error if they are
// invalid.
func newSupervisor(cfg node.Config) (*supervisor, error) {
	s := &supervisor{log: cfg.Log, join: cfg.Join}
	watchdog, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		return nil, fmt.Errorf("read WATCHDOG_USEC and WATCHDOG_PID, which systemd sets: %w", err)
	}
	listens, err := daemon.SdNotify(false, "STATUS=starting")
	switch {
	case err != nil:
		return nil, fmt.Errorf("notify systemd through NOTIFY_SOCKET: %w", err)
	case listens && watchdog > 0:
		s.every = min(watchdog/notifiesPerTimeout, notifyEvery)
	case listens:
		s.every = notifyEvery
	}
	return s, nil
}

// pulse returns the callbacks through which the node reports its state.
func (s *supervisor) pulse() node.Pulse {
	return node.Pulse{Every: s.every, Beat: s.beat, Leaving: s.leaving}
}

// beat reports that the node is healthy. While the node is still joining, it asks systemd to extend
// the start timeout, since joining takes as long as the other nodes are unreachable.
func (s *supervisor) beat(v node.Vitals) {
	if s.joined.Load() {
		s.notify(daemon.SdNotifyWatchdog, "STATUS="+summary(v))
		return
	}
	status := "founding a cluster"
	if len(s.join) > 0 {
		status = "joining through " + strings.Join(s.join, ", ")
	}
	s.notify(extend(notifiesPerTimeout*s.every), "STATUS="+status)
}

// ready tells systemd that the node has joined, so that dependent units can start.
func (s *supervisor) ready(info node.Info) {
	s.joined.Store(true)
	s.notify(daemon.SdNotifyReady, "STATUS=member of cluster "+info.ClusterID)
}

func (s *supervisor) leaving(within time.Duration) {
	s.notify(daemon.SdNotifyStopping, extend(within+leaveMargin), "STATUS=leaving the cluster")
}

// failed reports the error that ended the node, so that `systemctl status` shows it.
func (s *supervisor) failed(err error) {
	s.notify("STATUS=" + strings.ReplaceAll(err.Error(), "\n", "; "))
}

func (s *supervisor) notify(lines ...string) {
	if _, err := daemon.SdNotify(false, strings.Join(lines, "\n")); err != nil {
		s.log.Warn("could not notify systemd", "err", err)
	}
}

// summary returns the status line for `systemctl status`.
func summary(v node.Vitals) string {
	return fmt.Sprintf("leader: %s; nodes alive: %d; instances on this node: %d", cmp.Or(v.Leader, "none"), v.Nodes, v.Instances)
}

func extend(by time.Duration) string { return fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", by.Microseconds()) }
