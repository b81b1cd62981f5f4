package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/scripts"
)

// removal is a run of `cluster remove`.
type removal struct {
	*Fleet

	gone    *host
	via     *host // runs a node of its cluster; nil if it has never joined one
	members []api.Member
	deleted bool // its data directory
}

// Remove takes the host of the command line out of its cluster, and uninstalls its node.
func Remove(ctx context.Context, f *Fleet) error {
	r := &removal{Fleet: f}
	if err := r.plan(ctx); err != nil {
		return unchanged(err)
	}
	h := r.gone
	steps, err := r.announce(r.action)
	if err != nil {
		return err
	}
	result := map[string]any{"hosts": steps, "data_deleted": false}
	if f.c.Bool("plan") {
		return f.c.IO.Result(result, "all checks have passed; nothing was changed")
	}
	if r.deletes() {
		what := fmt.Sprintf("remove %s, and delete its data, snapshots and /etc/wasmatrix (--keep-data keeps them)", h.target)
		if err := r.confirm(ctx, what); err != nil {
			return err
		}
	}
	for _, do := range []func(context.Context) error{r.leave, r.stop, r.deleteData, r.uninstall} {
		if err := do(ctx); err != nil {
			return fmt.Errorf("%w\nthe removal is incomplete; after a repair, the same command continues it", h.failed(err))
		}
	}
	result["data_deleted"] = r.deleted
	if h.hasData && !r.deleted {
		f.c.IO.Remark("%s on %s still has the cluster's keys and data; delete it before you give the host away", h.dataDir, h.target)
	}
	return f.c.IO.Result(result, "%s is removed", h.target)
}

func (r *removal) deletes() bool {
	return !r.c.Bool("keep-data") && (r.gone.hasData || r.gone.config.text != "")
}

func (r *removal) action(h *host) string {
	if h != r.gone {
		return "no change"
	}
	actions := []string{"uninstall"}
	if r.via != nil {
		actions = []string{"drain", "remove", "uninstall"}
	}
	if r.deletes() {
		actions = append(actions, "delete the data")
	}
	return strings.Join(actions, ", ")
}

// plan finds a node that can remove the host's, and checks that the cluster can go on without it.
func (r *removal) plan(ctx context.Context) error {
	if err := r.connect(ctx, r.c.Args().Slice()); err != nil {
		return fmt.Errorf("%w\nif the host is gone for good, run `wasmatrix node remove NAME`", err)
	}
	h := r.hosts[0]
	r.gone = h
	if h.empty() && h.customUnit() {
		return h.failed(errors.New("its unit has a custom command or environment, so its data may be elsewhere; start its node first"))
	}
	if h.clusterID == "" {
		nameNodes(r.hosts, nil)
		_, err := h.shell.Output(ctx, `if [ -e "$1/identity.pem" ]; then echo "$2" >&2; exit 1; fi`, h.dataDir,
			"its node has joined a cluster, but its data doesn't say which; start the node first")
		return h.failed(err)
	}
	via := r.findMember(ctx)
	if via == nil {
		return h.failed(errors.New("its node doesn't run, and your login has no other host of its cluster; " +
			"start the node, or sign in with `wasmatrix cluster up` and another host"))
	}
	if err := via.query(ctx, &r.members, "members"); err != nil {
		return via.failed(err)
	}
	nameNodes(r.hosts, r.members)
	r.via = via
	if err := r.checkIdentity(ctx); err != nil {
		return h.failed(err)
	}
	switch left := slices.DeleteFunc(slices.Clone(r.members), func(m api.Member) bool { return !live(m) || m.NodeID == h.nodeID }); {
	case len(left) == 0:
		return h.failed(errors.New("no other node could take its data; add a host with `wasmatrix cluster up` first"))
	case len(left) < 3 && h.member():
		r.c.IO.Remark("only a cluster of three or more hosts survives the loss of any one; to replace a host, add the new one first")
	}
	return nil
}

// checkIdentity returns an error if the node id on the host belongs to another host. That happens
// with a copied disk, and with a hostile node.
func (r *removal) checkIdentity(ctx context.Context) error {
	h := r.gone
	m, listed := h.in(r.members)
	own, _ := netip.ParseAddr(cmp.Or(h.config.get("advertise"), h.config.get("bind"))) // the file may name none
	elsewhere := listed && own.IsValid() && !own.IsUnspecified() && own != ipOf(m.GossipAddr)
	if !elsewhere && (!listed || !live(m) || h.member() && h.query(ctx, new(any), "members") == nil) {
		return nil
	}
	return fmt.Errorf("it has the id of node %s at %s, but doesn't run that node. If its disk is a copy, delete its data yourself; "+
		"otherwise run `wasmatrix node remove %[1]s` first", m.Name, ipOf(m.GossipAddr))
}

// findMember returns a host with a running node of the same cluster, or nil. It prefers another
// host, whose node outlives the removal.
func (r *removal) findMember(ctx context.Context) *host {
	h := r.gone
	for _, known := range r.knownHosts() {
		if known.Target == h.target || r.add(ctx, known.Target) != nil { // it may be down, or the same host
			continue
		}
		if other := r.hosts[len(r.hosts)-1]; other.member() && other.clusterID == h.clusterID {
			return other
		}
	}
	return find([]*host{h}, (*host).member)
}

func (r *removal) knownHosts() []tunnel.Host {
	if r.login == nil {
		return nil
	}
	return r.login.SSH
}

// leave returns when the other nodes have the node's instances, vote and data.
func (r *removal) leave(ctx context.Context) error {
	h := r.gone
	if r.via == nil {
		return nil
	}
	same, err := r.signedIn(ctx, r.via)
	if err != nil {
		return err
	}
	r.say(h, "moving the instances, the vote and the data of node %s", h.name)
	err = r.via.ask(ctx, new(any), "node", "remove", h.nodeID, "--timeout", r.c.Timeout.String())
	if err != nil && rpc.CodeOf(err) != rpc.NodeNotFound { // the cluster forgets removed nodes
		return err
	}
	if !same {
		return nil
	}
	own := h.listensAt(r.members)
	others := slices.DeleteFunc(slices.Clone(r.login.SSH), func(t tunnel.Host) bool { return slices.Contains(own, t.Addr) })
	if len(others) == len(r.login.SSH) {
		return nil
	}
	if len(others) == 0 {
		r.c.IO.Remark("your login knows only this host; sign in again with `wasmatrix cluster up` and another one")
		return nil
	}
	r.login.SSH, r.login.Addr = others, others[0].Addr
	return r.login.Write()
}

func (r *removal) stop(ctx context.Context) error {
	if r.gone.service == "" {
		return nil
	}
	_, err := r.gone.shell.Output(ctx, `systemctl disable --now wasmatrix.service
		systemctl reset-failed wasmatrix.service 2>/dev/null || true`) // systemd may have forgotten the unit
	return err
}

// deleteData deletes a data directory only at its usual place, since a hostile node could choose
// the one that the survey finds. It may be a mounted disk. The node's certificate goes first, so
// that the next run can finish an interrupted one.
func (r *removal) deleteData(ctx context.Context) error {
	if !r.deletes() {
		return nil
	}
	r.say(r.gone, "deleting its data")
	kept, err := r.gone.shell.Output(ctx, `data=$(readlink -m "$1") link=/var/lib/wasmatrix
		case $data in
		/var/lib/private/wasmatrix | "$link")
			if [ -d "$data" ]; then
				rm -f "$data/identity.pem"; find "$data" -xdev -mindepth 1 -delete; mountpoint -q "$data" || rmdir "$data"
			fi
			[ -e $link ] || rm -f $link ;;
		*) echo kept ;;
		esac
		rm -rf "$2" /etc/wasmatrix`, r.gone.dataDir, snapshotDir)
	r.deleted = kept == ""
	return err
}

func (r *removal) uninstall(ctx context.Context) error {
	h := r.gone
	if h.binary == "" {
		return nil
	}
	kept, err := h.shell.Output(ctx, `prefix=${1%/bin/wasmatrix}
		if grep -qsxF "$1" "$prefix/share/wasmatrix/installed"; then
			rm -f "$1.previous"; sh -c "$2" install.sh --uninstall --prefix "$prefix" >/dev/null
		else
			echo kept
		fi`, h.binary, scripts.Install)
	if kept != "" {
		r.c.IO.Remark("%s on %s is from a package or your own; uninstall it in the same way", h.binary, h.target)
	}
	return err
}
