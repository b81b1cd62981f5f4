package apps

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// completedLook is how often the leader looks for commands that have completed.
const completedLook = time.Minute

// completedOf returns the word of a component in [raftfsm.SettingCompleted], or "" unless it lacks
// instances only because they have done their work. noted is the present value of that setting.
func completedOf(c *pb.Component, named []*pb.Instance, noted string) string {
	live, _ := rollout.Newest(named)
	word := fmt.Sprintf("%s:%d", c.GetSpec().GetName(), int(c.GetCount())-len(live))
	failed := func(i *pb.Instance) bool {
		return !fact.Live(i.GetStatus()) && !rollout.Completed(i) && rollout.Runs(i, c.GetSpec())
	}
	if release.HasCompleted(c, named) || slices.Contains(strings.Fields(noted), word) && !slices.ContainsFunc(named, failed) {
		return word
	}
	return ""
}

// noteCompleted stores which components have completed, until the term ends. Their records expire,
// and they would then look like components that are down.
func (ro *rollouts) noteCompleted() {
	for retry.Pause(ro.term.Ctx, completedLook) {
		var words []string
		noted := ro.fsm.Setting(raftfsm.SettingCompleted)
		for _, newest := range ro.fsm.NewestReleases() {
			for _, c := range ro.apps.History(newest.GetApp()).Current().GetComponents() {
				if word := completedOf(c, ro.apps.Records(c.GetSpec().GetName()), noted); word != "" && !fact.RunsOnce(c.GetSpec()) {
					words = append(words, word)
				}
			}
		}
		if now := strings.Join(words, " "); now != noted {
			store(ro.term, ro.log, func(c *pb.Command) (*pb.Command, error) { return c, nil },
				raftfsm.PutSetting(raftfsm.SettingCompleted, now))
		}
	}
}
