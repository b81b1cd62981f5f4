package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// upgrade is a run of `cluster upgrade`.
type upgrade struct {
	*Fleet

	members  []api.Member
	broken   *host  // the one node that wasn't ready at the start, or nil
	version  string // the new one
	snapshot string // its path, once it is saved
	// snapshotHost has that file; "" for this machine.
	snapshotHost string
	// newFormat is set if the new version has a higher data format, so that no host can go back.
	newFormat bool
	// together is set if the nodes are too old to work beside the new version.
	together bool
}

// Upgrade restarts the nodes of a cluster with another binary: one at a time, or else together.
func Upgrade(ctx context.Context, f *Fleet) error {
	u := &upgrade{Fleet: f}
	if err := u.plan(ctx); err != nil {
		return unchanged(err)
	}
	steps, err := u.announce(u.action)
	if err != nil {
		return err
	}
	result, left := map[string]any{"hosts": steps}, filter(u.hosts, u.pending)
	switch {
	case len(left) == 0:
		return f.c.IO.Result(result, "all nodes run this binary already; nothing was changed")
	case f.c.Bool("plan"):
		return f.c.IO.Result(result, "all checks have passed; nothing was changed")
	}
	if err := u.save(ctx); err != nil {
		return unchanged(fmt.Errorf("save a snapshot: %w; --no-snapshot upgrades without one", err))
	}
	replace := u.replaceInTurn
	if u.together {
		replace = u.replaceTogether
	}
	if err := replace(ctx, left); err != nil {
		return err
	}
	u.dropOldSnapshots(ctx)
	if len(u.hosts) > 1 {
		f.c.IO.Remark("the restarts have moved instances; `wasmatrix node rebalance` spreads them again")
	}
	result["version"], result["snapshot"], result["snapshot_host"] = u.version, u.snapshot, u.snapshotHost
	return f.c.IO.Result(result, "all nodes run version %s", u.version)
}

func (u *upgrade) replaceInTurn(ctx context.Context, left []*host) error {
	for ; len(left) > 0; left = left[1:] {
		inOrder(left, u.broken, u.members) // the leader may have changed
		if err := u.replace(ctx, left[0]); err != nil {
			return u.stopped(left[0], err)
		}
	}
	return nil
}

// pending reports whether a host needs a restart.
func (u *upgrade) pending(h *host) bool {
	return h == u.broken || h.running != h.source.sum || h.installed != h.source.sum
}

func (u *upgrade) action(h *host) string {
	if !u.pending(h) {
		return "no change"
	}
	m, _ := h.in(u.members)
	return cmp.Or(m.Version, "stopped") + " to " + u.version
}

// plan checks the cluster, and stages the binary.
func (u *upgrade) plan(ctx context.Context) error {
	if err := u.gather(ctx); err != nil {
		return err
	}
	if err := chooseBinaries(u.hosts, u.c.StringSlice("binary")); err != nil {
		return err
	}
	if err := u.checkNodes(ctx); err != nil {
		return errors.Join(err, u.checkLinks(ctx, u.members)) // a firewall may be the cause
	}
	inOrder(u.hosts, u.broken, u.members)
	pending := filter(u.hosts, u.pending)
	if err := each(pending, func(h *host) error { return u.stage(ctx, h) }); err != nil {
		return err
	}
	if err := u.checkVersions(ctx, pending); err != nil || len(pending) == 0 {
		return err
	}
	ready := filter(pending, func(h *host) bool { return h != u.broken })
	err := errors.Join(each(ready, func(h *host) error { return u.checkConfig(ctx, h, stagedBinary) }), u.checkLinks(ctx, u.members))
	switch {
	case err != nil:
		return err
	case u.together:
		return u.allow(ctx, "stop all nodes and their apps at once, since versions before "+feature.Oldest+
			" can't work beside the new one")
	case len(u.hosts) < 3:
		u.c.IO.Remark("with fewer than three hosts, requests may fail while a node restarts")
	}
	return nil
}

// gather connects to all hosts of one cluster.
func (u *upgrade) gather(ctx context.Context) error {
	named := u.c.Args().Present()
	if err := u.connect(ctx, u.c.Args().Slice()); err != nil {
		return err
	}
	if !named && u.login != nil {
		u.connectKnown(ctx)
		u.drop(func(h *host) bool { return h.clusterID == "" })
	}
	if len(u.hosts) == 0 {
		return errors.New("no login leads to a node; name all hosts, as in `wasmatrix cluster upgrade root@a root@b root@c`")
	}
	for _, h := range u.hosts {
		switch {
		case h.clusterID == "" || h.binary == "":
			return fmt.Errorf("%s has no node of a cluster; leave it out, and add it later with `wasmatrix cluster up`", h.target)
		case h.clusterID != u.hosts[0].clusterID:
			return twoClusters(u.hosts[0], h)
		}
	}
	var err error
	for _, h := range filter(u.hosts, (*host).member) {
		if err = h.failed(h.query(ctx, &u.members, "members")); err == nil {
			break
		}
	}
	if err != nil && len(u.hosts) > 1 {
		nameNodes(u.hosts, nil)
		return errors.Join(err, u.checkLinks(ctx, nil)) // a firewall may be the cause
	}
	if !named && len(u.members) > 0 {
		u.drop(func(h *host) bool { return h.pid == "" && h.disabled }) // as after `node remove`
	}
	if missing := unnamed(u.hosts, u.members); missing != "" {
		return fmt.Errorf("the cluster also has %s; name all its hosts, as in `wasmatrix cluster upgrade root@a root@b root@c`. "+
			"If a host is gone, replace it or run `wasmatrix node remove`", missing)
	}
	nameNodes(u.hosts, u.members)
	return nil
}

// checkNodes allows one node that isn't ready, since an earlier run may have stopped there.
func (u *upgrade) checkNodes(ctx context.Context) error {
	var errs []error
	for _, h := range u.hosts {
		err := h.ready(ctx)
		if h.pid == "" {
			if err == nil {
				return fmt.Errorf("%s: its node doesn't run as the unit wasmatrix; "+
					"docs/reference/upgrading.md has the steps by hand", h.target)
			}
			err = errors.New("it doesn't run")
		} else if err != nil {
			err = patiently(ctx, func() error { return cmp.Or(h.survey(ctx), h.ready(ctx)) })
		}
		if err != nil {
			u.broken, errs = h, append(errs, fmt.Errorf("%s: the node isn't ready: %w", h.target, err))
		}
	}
	if len(errs) > 1 {
		return fmt.Errorf("%w\nrepair the cluster first: see `wasmatrix status`", errors.Join(errs...))
	}
	if u.broken != nil {
		u.c.IO.Remark("%s; it comes first", errs[0])
	}
	return nil
}

// checkVersions runs the new binary on each host, and chooses the way of the upgrade. It asks
// before a downgrade, and refuses one to a lower data format.
func (u *upgrade) checkVersions(ctx context.Context, pending []*host) error {
	downgrade := ""
	for _, h := range pending {
		next, err := h.buildOf(ctx, stagedBinary)
		if err != nil {
			return h.failed(err)
		}
		if u.version = cmp.Or(u.version, next.version); u.version != next.version {
			return fmt.Errorf("the binaries have the versions %s and %s; build them from the same commit", u.version, next.version)
		}
		now, err := h.buildOf(ctx, h.program())
		if err != nil && h != u.broken {
			return h.failed(err)
		}
		if h != u.broken { // its binary may be one that has never run
			if next.format < now.format {
				return fmt.Errorf("%s: version %s can't open the data of version %s; to go back, restore a snapshot from before "+
					"the upgrade on empty hosts, as docs/reference/upgrading.md describes", h.target, next.version, now.version)
			}
			u.newFormat = u.newFormat || next.format > now.format
			u.together = u.together || len(u.hosts) > 1 && now.format < formatOfOldest && next.format > formatOfOldest
		}
		if next.before(now) {
			downgrade = fmt.Sprintf("go back from version %s to the older %s, which may not understand newer data", now.version, u.version)
		}
	}
	if downgrade == "" {
		return nil
	}
	return u.allow(ctx, downgrade)
}

// inOrder sorts hosts for their restarts. Voters precede agents. With the leader last,
// leadership changes only once.
func inOrder(hosts []*host, broken *host, members []api.Member) {
	rank := func(h *host) int {
		if h == broken {
			return -2
		}
		m, _ := h.in(members)
		return map[string]int{"voter": -1, "leader": 1}[m.Role]
	}
	slices.SortStableFunc(hosts, func(a, b *host) int { return rank(a) - rank(b) })
}

// replacing begins the scripts that replace the binary $1.
const replacing = `prefix=${1%/bin/wasmatrix} unit=/etc/systemd/system/wasmatrix.service old=` + stageDir + `/old.service
	put() { cp "$1" "$2.new"; chmod 755 "$2.new"; sync "$2.new"; mv -f "$2.new" "$2"; }
	`

// restoreBinary undoes replaceBinary, if lastReady still prints $2. It starts the node in any case.
const restoreBinary = replacing + `trap '` + restart + `' EXIT; systemctl stop wasmatrix.service
	if [ "$(` + lastReady + `)" != "$2" ]; then echo "the new version has joined, and may have stored data" >&2; exit 1; fi
	put "$1.previous" "$1"
	if [ -f "$old" ]; then cp -p "$old" $unit; systemctl daemon-reload; fi`

// replaceBinary installs the staged binary as $1, and keeps the program $2 if there is one. The
// unit changes only if the install script has written it, and nobody has edited it since.
const replaceBinary = replacing + `if [ -n "$2" ]; then put "$2" "$1.previous"; fi
	list=$prefix/share/wasmatrix/installed
	if grep -qsx $unit "$list" && [ ! $unit -nt "$list" ] && [ -f ` + configFile + ` ]; then
		cp -p $unit "$old"
		` + install + `
	else
		put ` + stagedBinary + ` "$1"; echo kept
	fi
	`

// replace restarts a host with the new binary, while all other nodes are ready.
func (u *upgrade) replace(ctx context.Context, h *host) error {
	previous := ""
	if h != u.broken {
		if err := each(u.hosts, func(h *host) error { return h.await(ctx, u.c.Timeout, "") }); err != nil {
			return err
		}
		if err := u.awaitRuns(ctx, h); err != nil {
			return h.failed(err)
		}
		if err := u.drain(ctx, h); err != nil {
			return h.failed(err)
		}
		if h.running != h.source.sum {
			previous = h.program()
		}
	} else if h.installed != h.source.sum {
		// A binary that no ready node runs may be the fault, and must not replace the last working one.
		if find(u.hosts, func(other *host) bool { return other != h && other.running == h.installed }) != nil {
			previous = h.binary
		}
		h.unkept = previous == ""
	}
	u.say(h, "restarting with version %s", u.version)
	path, before := h.binary, h.running
	wasReady, err := h.shell.Output(ctx, lastReady)
	if err != nil {
		return h.failed(err)
	}
	if err := u.install(ctx, h, previous, restart); err != nil {
		return h.failed(err)
	}
	if err := u.awaitUpgraded(ctx, h); err != nil {
		if previous != "" && h != u.broken && errors.Is(err, errExits) { // a slow one may be converting data
			err = errors.Join(err, u.putBack(ctx, h, path, before, wasReady))
		}
		return h.failed(err)
	}
	return h.failed(h.query(ctx, &u.members, "members"))
}

// install replaces the binary of a host, keeps the previous program if there is one, and then runs
// a command.
func (u *upgrade) install(ctx context.Context, h *host, previous, then string) error {
	kept, err := h.shell.Output(ctx, h.open(previous)+replaceBinary+then, h.binary, previous)
	if err != nil {
		return err
	}
	h.installed = h.source.sum
	if kept != "" {
		u.say(h, "replaced only %s, since its unit is from a package or your own; "+
			"docs/reference/upgrading.md lists changes of the unit", h.binary)
	}
	return nil
}

// awaitUpgraded waits until a restarted node is ready with the new binary.
func (u *upgrade) awaitUpgraded(ctx context.Context, h *host) error {
	path := h.binary
	if err := h.await(ctx, u.c.Timeout, h.pid); err != nil {
		return err
	}
	if h.running != h.source.sum {
		return fmt.Errorf("its unit starts %s, and not %s", h.binary, path)
	}
	u.say(h, "ready")
	return nil
}

// putBack restarts a node with the binary that it ran before, and returns an error unless that is
// ready. It does so only if the new version has never joined. Afterwards, the cluster may have
// stored data of features that the old one lacks.
func (u *upgrade) putBack(ctx context.Context, h *host, path, sum, wasReady string) error {
	u.say(h, "the new version doesn't start; putting the old one back")
	if _, err := h.shell.Output(ctx, restoreBinary, path, wasReady); err != nil {
		return fmt.Errorf("the old binary wasn't put back: %w", err)
	}
	h.installed = sum
	if err := h.await(ctx, u.c.Timeout, ""); err != nil {
		return fmt.Errorf("the old binary doesn't start either: %w", err)
	}
	u.say(h, "ready again with the old version")
	return nil
}

// awaitRuns waits for the scheduled runs in progress on a host, as long as a drain would. They may
// take longer than --timeout, a single host has no drain, and the installed version may not wait.
func (u *upgrade) awaitRuns(ctx context.Context, h *host) error {
	began := time.Now()
	var awaited []api.Instance
	for first := true; ; first = false {
		var all []api.Instance
		if err := h.query(ctx, &all, "ps"); err != nil {
			return err
		}
		awaited = slices.DeleteFunc(all, func(i api.Instance) bool {
			limit := cmp.Or(time.Duration(i.RunTimeoutSeconds*float64(time.Second)), fact.WorkWithin)
			sameRun := slices.ContainsFunc(awaited, func(before api.Instance) bool {
				was, is := before.ScheduledRuns, i.ScheduledRuns
				return before.InstanceID == i.InstanceID && was.Succeeded+was.Failed == is.Succeeded+is.Failed
			})
			return i.NodeID != h.nodeID || i.ScheduledRuns.LastResult != "running" || !first && !sameRun || time.Since(began) > limit
		})
		if len(awaited) == 0 {
			return nil
		}
		if first {
			u.say(h, "waiting for the run of %s", awaited[0].Name)
		}
		if !retry.Pause(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

// drain moves the instances away. A node also does that when it stops, but has less time for it.
func (u *upgrade) drain(ctx context.Context, h *host) error {
	switch m, _ := h.in(u.members); {
	case len(u.hosts) == 1 || m.State == "draining" && m.Instances == 0:
		return nil
	case m.State == "draining": // another drain would end --until-resume
		return u.confirm(ctx, "stop the instances that an earlier drain has left on node "+h.name)
	}
	u.say(h, "moving its instances to other nodes")
	err := h.ask(ctx, new(any), "node", "drain", h.name, "--timeout", u.c.Timeout.String())
	if err != nil && ctx.Err() == nil {
		err = u.confirm(ctx, fmt.Sprintf("stop instances on node %s (%s)", h.name, err))
	}
	if err != nil {
		return errors.Join(err, h.ask(context.WithoutCancel(ctx), new(any), "node", "resume", h.name))
	}
	return nil
}

// stopped adds to an error how to go on, and how to go back.
func (u *upgrade) stopped(at *host, err error) error {
	lines := []string{"to go on, repair the cause and run the command again, also with another --binary"}
	changed := filter(u.hosts, func(h *host) bool { return h.installed == h.source.sum })
	inOrder(changed, at, u.members)
	switch {
	case len(changed) == 0:
	case u.newFormat:
		lines, changed = append(lines, wayBack), nil
	default:
		lines = append(lines, "to go back, run it with --binary and the old version; or run these commands, one host at a time:")
	}
	for _, h := range changed {
		if h.unkept {
			lines = append(lines, "  on "+h.target+": its node wasn't ready, so its binary wasn't kept; use --binary")
			continue
		}
		lines = append(lines, fmt.Sprintf("  on %s: sudo mv %s.previous %[2]s && sudo systemctl restart wasmatrix", h.target, h.binary))
	}
	return fmt.Errorf("%w\n%s\nthe upgrade has stopped at %s", err, u.withSnapshot(lines...), at.target)
}

const wayBack = "the old version can't open what the new one has stored; to go back, restore a snapshot on empty hosts"

// withSnapshot joins lines of advice, and adds where the snapshot is.
func (u *upgrade) withSnapshot(lines ...string) string {
	if u.snapshot != "" {
		lines = append(lines, "the data from before this run is in "+u.snapshot+" on "+cmp.Or(u.snapshotHost, "this machine"))
	}
	return strings.Join(lines, "\n")
}
