package web

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"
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
			cell("by", foreign(r.DeployedBy)), cell("what", h.Span(either(releaseCause(r) != nil, releaseCause(r), "deploy"))),
			cell("action", g.If(r.Number == a.Release, g.Text("current")),
				g.If(r.State == "succeeded" && r.Number != a.Release && r.Cause == "",
					form("", hidden("release", fmt.Sprint(r.Number)), button("rollback", "Roll back")))))
	}
	return g.Group{
		componentsCard(a),
		card("maintenance", "Maintenance", form("", either(a.Maintenance,
			mix("Its routes answer with status 503.", button("off", "End maintenance")),
			mix("The app gets its requests.", button("on", "Start maintenance"))))),
		restoreCard(v),
		card("secrets", "Secrets", g.If(len(secrets) > 0, h.Table(rows(secrets, secretRow, "name", "changed", "used by"))),
			form("", textField("name", "Name", a.Name+".", h.Required()), textArea("value", "Value", "", 2, h.Required()),
				checkbox("confirmed", "Replace its value, and restart what uses it"), button("secret", "Set"))),
		card("releases", "Releases",
			h.Table(rows(api.FoldRestores(a.Releases), releaseRow, "release", "result", "ago", "by", "what", "action"))),
	}, err
}

func manage(v *visit) (g.Node, error) {
	switch app, do := v.app.GetName(), v.field("do"); do {
	case "on", "off":
		if question := v.unconfirmed("Answer all requests for "+app+" with status 503?", "./manage"); question != nil && do == "on" {
			return question, nil
		}
		_, err := ask(v, v.s.cfg.Apps.SetMaintenance, &pb.SetMaintenanceRequest{App: app, On: do == "on"})
		return v.done(err, v.at("manage"))
	case "rollback":
		return rollBack(v)
	case "restart":
		return restart(v)
	case "scale":
		return scale(v)
	case "secret":
		return setSecret(v)
	}
	return nil, rpc.Errorf(rpc.InvalidRequest, "the form names no action")
}

// callID returns the id of the change that a form asks for. A question passes the id on, so an
// answer that is sent twice makes one change.
func (v *visit) callID() string {
	if v.field("id") == "" {
		v.r.PostForm.Set("id", uuid.Must(uuid.NewV7()).String()) // random bytes never fail
	}
	return v.field("id")
}

func rollBack(v *visit) (g.Node, error) {
	number, err := strconv.ParseUint(v.field("release"), 10, 32)
	if err != nil || number == 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the form names no release")
	}
	req := &pb.StartReleaseRequest{App: v.app.GetName(), ReleaseId: v.callID(), RollbackTo: new(uint32(number))}
	question := v.unconfirmed(fmt.Sprintf("Deploy release %d again?", number), "./manage", empty("The data stays as it is."))
	return startRelease(v, question, req)
}

// startRelease leads to the page of a new release, unless there is a question to ask first.
func startRelease(v *visit, question g.Node, req *pb.StartReleaseRequest) (g.Node, error) {
	if question != nil {
		return question, nil
	}
	started, err := ask(v, v.s.cfg.Apps.StartRelease, req)
	switch {
	case started.GetBusy() != "":
		return nil, errBusy(started.GetBusy())
	case started.GetUnchanged():
		return outcome("Nothing to do", empty("The app runs like this already.")), nil
	}
	return v.redirect(err, v.at("release", "id", started.GetRelease().GetReleaseId()))
}

func errBusy(why string) error {
	return rpc.Errorf(rpc.InvalidRequest, "%s; try again when that has ended", why)
}

// showRelease shows how far a release is.
func showRelease(v *visit) (g.Node, error) {
	found, err := ask(v, v.s.cfg.Apps.WaitRelease, &pb.WaitReleaseRequest{App: v.app.GetName(), ReleaseId: v.query.Get("id")})
	if found.GetRelease() == nil {
		return nil, cmp.Or[error](err, rpc.Errorf(rpc.AppNotFound, "the app has no such release"))
	}
	r, revoked := api.FromRelease(found.GetRelease()), found.GetRelease().GetRevoked()
	switch {
	case r.EndedAt == nil:
		return v.underway(fmt.Sprint("Release ", r.Number), state(r.Word()), " for ", ago(r.StartedAt),
			g.If(len(found.GetAwaited()) > 0, mix(", waiting for ", commas(found.GetAwaited(), foreign), " to finish"))), nil
	case r.State == "failed":
		return outcome(fmt.Sprint("Release ", r.Number, " has failed"), releaseError(r), empty(either(len(r.NotUndone) == 0,
			"It was undone.", mix("It could not be undone for ", commas(r.NotUndone, foreign), ".")))), nil
	}
	result := mix("Release ", r.Number, " is a copy of release ", r.RollbackTo, ".")
	if r.Scaled != "" || r.Cause != "" {
		result = mix("Release ", r.Number, " is running: ", releaseCause(r), ".")
	}
	return outcome("Done.", h.P(result),
		g.If(len(revoked) > 0, said("warn", "These permissions stay revoked until a deploy grants them: ", commas(revoked, foreign))),
	), nil
}

func setSecret(v *visit) (g.Node, error) {
	name, value := strings.TrimSpace(v.field("name")), strings.TrimSuffix(v.field("value"), "\n")
	if name == "" || strings.Contains(name, "=") || !utf8.ValidString(value) { // the name may hold the value, so it isn't quoted
		return nil, rpc.Errorf(rpc.InvalidRequest, "a secret needs a name without =, and a value that is text in UTF-8")
	}
	found, err := ask(v, v.s.cfg.Console.Secrets.ListSecrets, &pb.ListSecretsRequest{Name: name})
	if len(found.GetSecrets()) > 0 && v.field("confirmed") == "" { // a question would have to send the value back
		err = rpc.Errorf(rpc.InvalidRequest, "the secret %s exists; go back, and choose to replace its value", name)
	}
	if err == nil {
		_, err = ask(v, v.s.cfg.Console.Secrets.SetSecret, &pb.SetSecretRequest{Name: name, Value: value, Version: uuid.NewString()})
	}
	return v.redirect(err, v.at("secret", "name", name))
}

// showSecret shows which instances have the value of a secret.
func showSecret(v *visit) (g.Node, error) {
	name := v.query.Get("name")
	found, err := ask(v, v.s.cfg.Console.Secrets.ListSecrets, &pb.ListSecretsRequest{Name: name})
	if name == "" || len(found.GetSecrets()) == 0 {
		return nil, cmp.Or[error](err, rpc.Errorf(rpc.InvalidRequest, "there is no secret %q", name))
	}
	s := found.GetSecrets()[0]
	reached := mix(foreignCode(name), " is stored. ",
		g.If(s.GetInstances() > 0, mix(s.GetInstances()-s.GetOutdated(), " of ", s.GetInstances(), " instances have the new value.")))
	switch {
	case s.GetPending() > 0:
		return v.underway("Secret "+name, reached), nil
	case s.GetFailedInstanceId() != "":
		return outcome("A guest has failed with the new value", said("bad", foreign(s.GetError())),
			empty("Read the output of the guest, and set a value that works.")), nil
	}
	return outcome("Done.", h.P(reached), g.If(s.GetOutdated() > 0, empty("The others have the restart policy never."))), nil
}

// outcome shows how a change has ended.
func outcome(title string, parts ...g.Node) g.Node {
	return card("result", title, g.Group(parts), h.P(link("./manage", "Back")))
}
