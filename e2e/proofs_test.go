//go:build all

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const noProof = "has no proof"

// newVault forms a cluster with some voters and an agent, and the secrets "key" and "other".
func newVault(t *testing.T, p rig.Product, voters int, flags ...string) *vault {
	t.Helper()
	c := p.Form(t, voters, flags...)
	waitVoters(t, c, voters)
	v := &vault{Cluster: c, via: c.Nodes()[0], program: guest.C(t, filepath.Join("testdata", "secret.c"))}
	var join struct{ Token string }
	v.via.JSON(&join, "join-token", "--role", "agent")
	v.agent = c.Node("a1")
	v.agent.Start("--join", v.via.IP, "--join-token", join.Token, "--label", "role=agent")
	c.WaitFormed(voters + 1)
	v.set("key", planted+"-1")
	v.set("other", planted+"-other")
	return v
}

// rewrite restarts the agent with further or changed records in its journal, which it then reports
// and runs. forge gets its live records by name.
func (v *vault) rewrite(t *testing.T, forge func(own map[string]*pb.Instance) []*pb.Instance) {
	t.Helper()
	v.agent.Kill()
	j, found, err := journal.Open(journal.Config{Dir: filepath.Join(v.agent.DataDir, "journal")})
	if err != nil {
		t.Fatal(err)
	}
	own := map[string]*pb.Instance{}
	for _, i := range found.Records {
		if fact.Live(i.GetStatus()) {
			own[i.GetSpec().GetName()] = i
		}
	}
	for _, i := range forge(own) {
		j.Put(i)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := j.Run(ctx); err != nil { // it writes what it has before it returns
		t.Fatal(err)
	}
	v.agent.Restart()
}

// madeUp returns a copy of a record with another id and name, and without constraints.
func madeUp(from *pb.Instance, name string) *pb.Instance {
	i := proto.CloneOf(from)
	i.InstanceId, i.Spec.Name, i.Spec.Constraints = uuid.NewString(), name, nil
	return i
}

// isRefused waits until an instance has failed for lack of a proof.
func (v *vault) isRefused(t *testing.T, name string) {
	t.Helper()
	rig.Wait(t, name+" to be refused", time.Minute, func() error {
		all, err := v.via.TryPS("--all", "--name", name)
		if err == nil && !slices.ContainsFunc(all, func(i rig.Instance) bool { return strings.Contains(i.LastError, noProof) }) {
			return fmt.Errorf("its instances are %+v", all)
		}
		return err
	})
}

// runsAgain waits until an instance runs with its secret after a time.
func (v *vault) runsAgain(t *testing.T, name, value string, after time.Time) {
	t.Helper()
	rig.Wait(t, name+" to start again", time.Minute, func() error {
		return rig.Want("a start", slices.ContainsFunc(v.starts(t, name, value, 1), after.Before), true)
	})
}

func TestNodeGetsOnlyTheSecretsOfInstancesThatItWasSent(t *testing.T) {
	t.Parallel()
	v := newVault(t, product, 1, "--node-loss-grace", "5m") // its instances stay on the agent while it restarts
	v.run("honest", v.program, "--", "3600000")
	v.run("altered", v.program, "--", "3600000")
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	app := fmt.Sprintf("app: shop\ncomponents:\n  web: {module: %q, http: /web, constraint: role=agent, env: \"V=${V}\"}\n",
		v.program)
	if err := os.WriteFile(file, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	v.via.JSON(new(any), "deploy", "--timeout", "1m", "--set", "V=1", file)
	voter, restarted := v.via.Members()[v.via.Name].NodeID, time.Now()
	v.rewrite(t, func(own map[string]*pb.Instance) []*pb.Instance {
		own["altered"].Spec.Secrets["KEY"], own["shop.web"].Spec.BasicAuth = "other", "other"
		harmless, foreign := madeUp(own["honest"], "harmless"), madeUp(own["honest"], "foreign")
		harmless.Spec.Secrets, harmless.Spec.Previous = nil, proto.CloneOf(harmless.GetSpec())
		foreign.NodeId, foreign.Spec.Secrets = voter, nil
		return []*pb.Instance{own["altered"], own["shop.web"], madeUp(own["honest"], "invented"), harmless, foreign}
	})
	v.runsAgain(t, "honest", planted+"-1", restarted)
	for _, name := range []string{"altered", "invented", "shop.web"} {
		v.isRefused(t, name)
	}
	if all := v.via.PS("--all", "--name", "foreign"); len(all) > 0 {
		t.Errorf("the agent has reported an instance of another node: %+v", all)
	}
	mustRefuse(t, v.via, noProof, "update", "--env", "A=1", "altered")
	mustRefuse(t, v.via, noProof, "rollback", "harmless")

	v.via.JSON(new(any), "deploy", "--timeout", "1m", "--set", "V=2", file)
	mustRefuse(t, v.via, "nothing to return to", "rollback", "shop.web")

	if r := v.via.CLI("node", "drain", "--timeout", "60s", v.agent.Name); !strings.Contains(r.Stdout+r.Stderr, noProof) {
		t.Errorf("the drain has moved an invented instance with secrets: %+v", r)
	}
	v.via.JSON(new(any), "update", "--timeout", "60s", "--env", "A=1", "harmless")
	mustRefuse(t, v.via, noProof, "update", "--secret", "KEY=key", "harmless")
}

// Version 0.2 signs nothing, and its nodes keep no proofs. The agent returns after the voters have
// elected a leader.
//
//test:long
func TestUpgradeAdoptsInstancesWithoutAProof(t *testing.T) {
	t.Parallel()
	old, _ := buildReleased(t, releasedWithData)
	v := newVault(t, old, 3)
	v.run("early", "--backoff", "0s", v.program, "--", "3600000")
	v.run("web", "--http", "/web", v.program)
	v.via.Run("--name", "spread", "--count", "4", "--secret", "KEY=key", v.program, "--", "3600000")
	stopAll(t, v.Cluster)
	for _, n := range v.Nodes() {
		n.Install(product)
		if n != v.agent {
			n.Restart()
		}
	}
	rig.WaitReady(t, v.Nodes()[:3]...)
	restarted := time.Now()
	v.agent.Restart()
	v.WaitFormed(4)
	v.runsAgain(t, "early", planted+"-1", restarted)
	waitAdopted(t, v.Leader())

	restarted = time.Now()
	v.rewrite(t, func(own map[string]*pb.Instance) []*pb.Instance {
		return []*pb.Instance{madeUp(own["early"], "invented")}
	})
	v.runsAgain(t, "early", planted+"-1", restarted)
	v.isRefused(t, "invented")
	v.via.JSON(new(any), "stop", "invented")
	v.set("key", planted+"-2")
	v.starts(t, "spread", planted+"-2", 4)
	v.via.JSON(new(any), "update", "--timeout", "60s", "--secret", "KEY=other", "web")
	v.answers(t, "/web", backwards(planted+"-other"))
}

// waitAdopted waits until the leader has adopted the instances and grants of an old version.
// No command shows that, so it looks into the log of the metadata.
func waitAdopted(t *testing.T, voter *rig.Node) {
	t.Helper()
	rig.Wait(t, "the adoption of grants", time.Minute, func() error {
		log, err := os.ReadFile(filepath.Join(voter.DataDir, "raft.db"))
		return errors.Join(err, rig.Want("its setting", bytes.Contains(log, []byte(raftfsm.SettingAdoptedGrants)), true))
	})
}

func TestProofsOutlastTheQuorum(t *testing.T) {
	t.Parallel()
	v := newVault(t, product, 3)
	v.via.Run("--name", "spread", "--count", "4", "--secret", "KEY=key", v.program, "--", "3600000")
	v.via, _ = loseQuorum(t, v.Cluster)
	recoverOn(t, v.via)
	v.set("key", planted+"-2")
	v.starts(t, "spread", planted+"-2", 4)
}
