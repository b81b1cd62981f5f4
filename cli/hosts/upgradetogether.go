package hosts

import (
	"context"
	"errors"
	"fmt"
)

// replaceTogether stops all nodes, and starts them with the new binary. The binaries come first, so
// that a plain start or a reboot finishes the upgrade if this command is lost.
func (u *upgrade) replaceTogether(ctx context.Context, hosts []*host) error {
	err := each(filter(hosts, (*host).member), func(h *host) error { return u.awaitRuns(ctx, h) })
	if err != nil {
		return unchanged(err)
	}
	err = each(hosts, func(h *host) error {
		previous := ""
		if h != u.broken && h.running != h.source.sum {
			previous = h.program()
		}
		return u.install(ctx, h, previous, "")
	})
	if err != nil {
		return fmt.Errorf("%w\nno node was stopped, but some hosts may have the new binary, which doesn't start beside the old nodes; "+
			"repair the cause, and run the command again", err)
	}
	u.c.IO.Remark("stopping all nodes; if this command is lost now, run `sudo systemctl restart wasmatrix` on each host")
	err = restartTogether(context.WithoutCancel(ctx), hosts)
	if err == nil {
		err = each(hosts, func(h *host) error { return u.awaitUpgraded(ctx, h) })
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, u.withSnapshot(
			"all hosts have the new binary; repair the cause, and run `sudo systemctl restart wasmatrix` on those hosts", wayBack))
	}
	return nil
}

// restartTogether starts no node before all have stopped. It starts them also after a failure.
func restartTogether(ctx context.Context, hosts []*host) error {
	onAll := func(command string) error {
		return each(hosts, func(h *host) error {
			_, err := h.shell.Output(ctx, command)
			return err
		})
	}
	stopped := onAll("systemctl stop wasmatrix.service")
	return errors.Join(stopped, onAll(restart))
}
