package web

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// consoleOfNodes stands in the place of an app in the path of the console. A node's name follows.
	consoleOfNodes = ".nodes"
	// drainTimeout is how long a page waits for the instances of a node to move.
	drainTimeout = 2 * time.Minute
)

// actionsOf returns what a visitor can do on the page of an app or a node.
func actionsOf(f *frame, v visitor) g.Node {
	switch f.view.name {
	case "app":
		manage, home := v.console(f.ref), homeOf(f.Components, f.Nodes)
		open := g.If(home != "", link(home, h.Rel("noreferrer"), h.Target("_blank"), "Open the app"))
		return g.If(len(f.Components) > 0, controls(open,
			g.If(manage != "", mix(link(manage+"manage#components", "Scale"), form(manage+"manage", button("restart", "Restart"))))))
	case "node":
		n := slices.IndexFunc(f.Nodes, func(m api.Member) bool { return m.Name == f.ref })
		switch nodes := v.console(consoleOfNodes); {
		case nodes == "", n < 0, f.Nodes[n].State == "dead", f.Nodes[n].State == "left":
		case rpc.RoleOf(v.user.GetRole()) < pb.Caller_CALLER_ADMIN:
			return empty("To drain this node here, sign in with the role admin. On a host, run ", code("wasmatrix node drain"), ".")
		default:
			return form(nodes+url.PathEscape(f.ref),
				either(f.Nodes[n].State == "draining", button("resume", "Resume"), button("drain", "Drain")))
		}
	}
	return nil
}

// homeOf returns the URL of an app's shortest public route, or "".
func homeOf(components []api.Component, nodes []api.Member) (home string) {
	n := slices.IndexFunc(nodes, func(m api.Member) bool { return m.State == "alive" && m.Ingress.URL != "" })
	if n < 0 {
		return ""
	}
	shortest := 0
	for _, c := range components {
		for _, r := range c.HTTP {
			route := &pb.HTTPRoute{Host: r.Host, Path: r.Path}
			if !fact.IsInternal(route) && !strings.Contains(r.Host+r.Path, "*") && (home == "" || len(r.Path) < shortest) {
				home, shortest = nodes[n].Ingress.URLOf(route), len(r.Path)
			}
		}
	}
	return home
}

func componentsCard(a api.App) g.Node {
	row := func(c api.Component) g.Node {
		which := hidden("component", c.Name)
		return h.Tr(cell("component", foreign(c.Name)), cell("running", count(c.Running), " of ", count(c.Count)),
			cell("action", form("", which, textField("count", "Count", fmt.Sprint(c.Count), h.Type("number"), h.Min("0"), h.Required()),
				button("scale", "Scale"), button("restart", "Restart"))))
	}
	lasting := slices.DeleteFunc(slices.Clone(a.Components), func(c api.Component) bool { return c.ReleaseStep || c.Completed })
	return g.If(len(lasting) > 0, card("components", "Components", h.Table(rows(lasting, row, "component", "running", "action"))))
}

func restart(v *visit) (g.Node, error) {
	name, component := v.app.GetName(), v.field("component")
	req := &pb.StartReleaseRequest{App: name, ReleaseId: v.callID(), Restart: &component}
	if component != "" {
		name = fact.ComponentName(name, component)
	}
	return startRelease(v, v.unconfirmed("Restart "+name+"?", "./manage", empty("Its instances are replaced as in a deploy.")), req)
}

func scale(v *visit) (g.Node, error) {
	number, err := strconv.ParseUint(strings.TrimSpace(v.field("count")), 10, 32)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the count must be 0 or a larger whole number")
	}
	to := &pb.Component{Name: v.field("component"), Count: uint32(number)}
	req := &pb.StartReleaseRequest{App: v.app.GetName(), ReleaseId: v.callID(), Scale: to}
	question := fmt.Sprintf("Set the count of %s to %d?", fact.ComponentName(req.GetApp(), to.GetName()), number)
	details := empty("That deploys the current release again, so stopped instances start, too. " +
		"The next deploy sets the count of the app file again.")
	return startRelease(v, v.unconfirmed(question, "./manage", details), req)
}

// drain drains or resumes a node.
func drain(v *visit, node string) (g.Node, error) {
	page := "/nodes/" + url.PathEscape(node)
	switch do := v.field("do"); {
	case v.r.Method != http.MethodPost:
		return v.redirect(nil, page)
	case do == "resume":
		_, err := ask(v, v.s.cfg.ControlPlane.DrainNode, &pb.DrainNodeRequest{Node: node, Resume: true})
		return v.redirect(err, page)
	case do != "drain":
		return nil, rpc.Errorf(rpc.InvalidRequest, "the form names no action")
	}
	details := empty("Its instances move to other nodes, and it gets no new ones until you resume it or it restarts.")
	if question := v.unconfirmed("Drain "+node+"?", page, details); question != nil {
		return question, nil
	}
	ctx, cancel := v.lasting(v.ctx)
	defer cancel()
	resp, err := rpc.Ask(ctx, drainTimeout, v.s.cfg.ControlPlane.DrainNode, &pb.DrainNodeRequest{Node: node})
	if left := resp.GetUnmoved(); len(left) > 0 {
		err = rpc.Errorf(rpc.Code(left[0].GetErrorCode()), "%s is drained, but %d of its instances could not move: %s", node, len(left),
			left[0].GetMessage())
	}
	if err != nil {
		return h.P(link(page, "Back to the node")), err
	}
	return v.redirect(nil, page)
}
