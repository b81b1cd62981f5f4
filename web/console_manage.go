package web

import (
	"fmt"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func showManage(v *visit) (g.Node, error) {
	a := api.FromApp(v.app)
	listed, err := ask(v, v.s.cfg.Console.Secrets.ListSecrets, &pb.ListSecretsRequest{})
	own := func(name string) bool { return fact.NamedAfter(a.Name, name) }
	secrets := slices.DeleteFunc(listed.GetSecrets(), func(s *pb.SecretStatus) bool {
		return !own(s.GetName()) && !slices.ContainsFunc(s.GetUsedBy(), own)
	})
	secretRow := func(s *pb.SecretStatus) g.Node {
		return h.Tr(cell("name", foreignCode(s.GetName())), cell("changed", ago(new(s.GetChangedAt().AsTime()))),
			cell("used by", foreign(strings.Join(s.GetUsedBy(), ", "))))
	}
	releaseRow := func(r api.Release) g.Node {
		return h.Tr(cell("release", r.Number), cell("result", state(r.Word())), cell("ago", ago(r.StartedAt)),
			cell("by", foreign(r.DeployedBy)),
			cell("action", g.If(r.Number == a.Release, g.Text("current")),
				g.If(r.State == "succeeded" && r.Number != a.Release && r.Cause == "",
					form("", hidden("release", fmt.Sprint(r.Number)), button("rollback", "Roll back")))))
	}
	return g.Group{
		card("maintenance", "Maintenance", form("", either(a.Maintenance,
			mix("Its routes answer with status 503.", button("off", "Turn off")),
			mix("The app gets its requests.", button("on", "Turn on"))))),
		card("restore", "Restore", empty("Returns its databases, keys, blobs and volumes to one moment. That can be undone."),
			form("", textField("to", "Time (UTC)", "", h.Required(), h.Placeholder("5m or 14:05")), button("restore", "Preview"))),
		card("secrets", "Secrets", g.If(len(secrets) > 0, h.Table(rows(secrets, secretRow, "name", "changed", "used by"))),
			form("", textField("name", "Name", a.Name+".", h.Required()), textArea("value", "Value", "", 2, h.Required()),
				checkbox("confirmed", "Replace its value, and restart what uses it"), button("secret", "Set"))),
		card("releases", "Releases", h.Table(rows(a.Releases, releaseRow, "release", "result", "ago", "by", "action"))),
	}, err
}

func manage(v *visit) (g.Node, error) {
	var question g.Node
	var args []string
	switch app, do := v.app.GetName(), v.field("do"); do {
	case "on", "off":
		question = g.If(do == "on", v.unconfirmed("Answer all requests for "+app+" with status 503?", "./manage"))
		args = []string{"app", "maintenance", "--", app, do}
	case "rollback":
		question = v.unconfirmed("Deploy release "+v.field("release")+" again?", "./manage", empty("The data stays as it is."))
		args = []string{"app", "rollback", "--", app, v.field("release")}
	case "restore":
		if args = []string{"app", "restore", "--yes", "--to=" + v.field("to"), "--", app}; v.field("confirmed") == "" {
			return previewRestore(v)
		}
	case "secret":
		name := strings.TrimSpace(v.field("name"))
		found, err := ask(v, v.s.cfg.Console.Secrets.ListSecrets, &pb.ListSecretsRequest{})
		exists := slices.ContainsFunc(found.GetSecrets(), func(s *pb.SecretStatus) bool { return s.GetName() == name })
		if exists && v.field("confirmed") == "" { // a question would have to send the value back
			err = rpc.Errorf(rpc.InvalidRequest, "the secret %s exists; go back, and choose to replace its value", name)
		}
		if args = []string{"secret", "set", "--", name, "-"}; err != nil {
			return nil, err
		}
	default:
		return nil, rpc.Errorf(rpc.InvalidRequest, "the form names no action")
	}
	if question != nil {
		return question, nil
	}
	said, err := v.change(v.field("value"), args...)
	return g.If(err == nil, card("result", "Done.", preformatted(said), h.P(link("./manage", "Back")))), err
}

// previewRestore asks about the exact time that the plan ends with: "5m" means another one later.
func previewRestore(v *visit) (g.Node, error) {
	plan, err := v.command(v.ctx, "", nil, "app", "restore", "--plan", "--to="+v.field("to"), "--", v.app.GetName())
	if err != nil {
		return nil, err
	}
	plan = strings.TrimSpace(plan)
	v.r.PostForm.Set("to", plan[strings.LastIndex(plan, " ")+1:])
	return v.unconfirmed("Restore "+v.app.GetName()+"?", "./manage", preformatted(plan)), nil
}
