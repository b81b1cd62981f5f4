package web

import (
	"context"
	"fmt"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	when "github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// restorePhases says what the leader does in each phase.
var restorePhases = map[pb.Restore_Phase]string{
	pb.Restore_PHASE_STOPPING:  "Step 1 of 3: stopping the app.",
	pb.Restore_PHASE_UPLOADING: "Step 2 of 3: receiving the data of a backup.",
	pb.Restore_PHASE_CHANGING:  "Step 2 of 3: restoring the data.",
	pb.Restore_PHASE_UNDOING:   "Bringing back the data that the app had before.",
	pb.Restore_PHASE_STARTING:  "Step 3 of 3: starting the app.",
}

func (v *visit) restores() pb.RestoreServiceClient {
	return pb.NewRestoreServiceClient(v.s.cfg.Console.Conn)
}

// restoreCard asks for a time, and leads to the latest restore.
func restoreCard(v *visit) g.Node {
	var latest g.Node
	found, err := ask(v, v.restores().WaitRestore, &pb.WaitRestoreRequest{App: v.app.GetName(), AtOnce: true})
	if r := found.GetRestore(); err != nil {
		latest = showProblem(err)
	} else if r != nil && r.GetSource() == "" {
		latest = h.P(link(v.at("restore", "id", r.GetRestoreId()),
			either(r.GetPhase() == pb.Restore_PHASE_ENDED, "The result of the latest restore", "A restore is in progress")))
	}
	return card("restore", "Restore", empty("Returns its databases, keys, blobs and volumes to one moment. That can be undone."),
		form("./restore", textField("to", "Time", "", h.Required(), h.Placeholder("5m or 14:05")), zoneField(""),
			button("restore", "Preview")), latest)
}

// changeRestore shows what a restore would change, and then starts it. It also cancels one.
func changeRestore(v *visit) (g.Node, error) {
	app, id := v.app.GetName(), v.callID()
	if v.field("do") == "cancel" {
		_, err := ask(v, v.restores().CancelRestore, &pb.CancelRestoreRequest{App: app, RestoreId: id})
		return v.redirect(err, v.at("restore", "id", id))
	}
	req := &pb.StartRestoreRequest{
		App: app, RestoreId: id, To: v.field("to"), WithRelease: v.field("with-release") != "", DryRun: v.field("confirmed") == "",
	}
	if past, err := when.ParsePast(req.GetTo()); err == nil && past.Release == 0 { // the leader explains other texts
		then, err := parseTime(past.Text, v.field("zone"), time.Now())
		if err != nil {
			return restoreCard(v), err
		}
		_, offset := then.Zone() // it may differ from today's
		req.UtcOffsetSeconds = int32(offset)
	}
	started, err := v.startRestore(req)
	switch {
	case err != nil:
		return restoreCard(v), err
	case started.GetBusy() != "":
		return restoreCard(v), errBusy(started.GetBusy())
	case req.GetDryRun():
		return askToRestore(v, started.GetPlan()), nil
	}
	return v.redirect(nil, v.at("restore", "id", id))
}

// startRestore waits while the leader reads the history. Only a dry run ends if the browser leaves.
func (v *visit) startRestore(req *pb.StartRestoreRequest) (started *pb.StartRestoreResponse, err error) {
	ctx, cancel := v.lasting(v.ctx)
	defer cancel()
	if req.GetDryRun() {
		ctx = v.ctx
	}
	err = rpc.Persist(ctx, electionTimeout, func(ctx context.Context) (err error) {
		started, err = v.restores().StartRestore(ctx, req)
		return err
	})
	return started, err
}

// askToRestore asks about the exact time of a plan, because "5m" means another one later.
func askToRestore(v *visit, plan *pb.RestorePlan) g.Node {
	then, undone := plan.GetAt().AsTime(), plan.GetUndoneMigrations()
	secrets := "Its secrets stay as they are."
	if names := plan.GetSecrets(); len(names) > 0 {
		secrets = "With the release, these secrets get their earlier values: " + strings.Join(names, ", ") + "."
	}
	return g.Group{
		card("plan", "What changes", h.P(mix("The data returns to ", at(&then), ", ", ago(&then), " ago.")),
			showPlan(plan, v.classes())),
		card("confirm", "Restore "+plain(v.app.GetName())+"?",
			g.If(len(undone) > 0, said("warn", "This undoes migrations: ", commas(undone, foreignCode), ". ",
				either(plan.GetRelease() != 0, "The current code may need them, so return to the release of that time, too.",
					"Code that needs them fails until the next deploy."))),
			planEffects(plan), empty("The app is stopped meanwhile. "+secrets),
			form("", hidden("id", v.callID()), hidden("to", then.Format(time.RFC3339Nano)),
				g.If(plan.GetRelease() != 0, checkbox("with-release", fmt.Sprint("Also return to release ", plan.GetRelease()),
					g.If(len(undone) > 0 || v.field("with-release") != "", h.Checked()))),
				answers("./manage"))),
	}
}

func showRestore(v *visit) (g.Node, error) {
	found, err := ask(v, v.restores().WaitRestore, &pb.WaitRestoreRequest{App: v.app.GetName(), RestoreId: v.query.Get("id")})
	if err != nil {
		return nil, err
	}
	r := found.GetRestore()
	if r == nil {
		return outcome("No such restore",
			empty("The result of a restore is kept for an hour. Earlier ones are among the releases.")), nil
	}
	target := mix(at(new(r.GetAt().AsTime())), g.If(r.GetRelease() != 0, mix(", with release ", r.GetRelease())), ".")
	failure := g.If(r.GetFailure() != nil, said("bad", foreign(r.GetFailure().GetMessage())))
	if r.GetPhase() != pb.Restore_PHASE_ENDED {
		return g.Group{
			v.underway("Restoring "+r.GetApp(), restorePhases[r.GetPhase()], " It began ", ago(new(r.GetStartedAt().AsTime())),
				" ago, and returns to ", target),
			failure, g.If(r.GetStuck() != "", said("warn", "The cluster keeps trying: ", foreign(r.GetStuck()))),
			g.If(r.GetPhase() < pb.Restore_PHASE_UNDOING,
				form("", hidden("id", r.GetRestoreId()), button("cancel", "Cancel the restore"))),
		}, nil
	}
	title, restored := "Done.", r.GetOutcome() == pb.Restore_OUTCOME_RESTORED
	if r.GetFailure() != nil {
		title = "The restore has failed"
	}
	return outcome(title, failure, g.If(restored, h.P(mix("The app has its data of ", target))),
		g.If(restored && r.GetUndoAt() != nil, form("./restore", hidden("to", r.GetUndoAt().AsTime().Format(time.RFC3339Nano)),
			g.If(r.GetRelease() != 0, hidden("with-release", "on")), button("restore", "Undo…")))), nil
}
