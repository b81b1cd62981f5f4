//go:build all

package e2e

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// planted is a part of all values in these tests.
const planted = "pl4nted"

func backwards(text string) string {
	b := []byte(text)
	slices.Reverse(b)
	return string(b)
}

// vault is a cluster of three voters and an agent, whose guests use the secret "key".
type vault struct {
	*rig.Cluster

	via, agent *rig.Node // neither leads at first
	program    string
}

func TestSecrets(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3, "--log-level", "debug")
	waitVoters(t, c, 3)
	v := &vault{Cluster: c, via: c.Followers()[0], program: guest.C(t, filepath.Join("testdata", "secret.c"))}
	var join struct{ Token string }
	v.via.JSON(&join, "join-token", "--role", "agent")
	v.agent = c.Node("a1")
	v.agent.Start("--join", v.via.IP, "--join-token", join.Token, "--label", "role=agent")
	c.WaitFormed(4)
	for _, step := range []func(*testing.T){ // each continues the one before
		v.reachOnlyTheirGuests, v.areKeptIfTheNewValueFails, v.comeBackFromBackups, v.showNowhere, v.changeInTurnsAcrossLeaders,
		v.outlastNodesAndTheQuorum,
	} {
		if step(t); t.Failed() {
			return
		}
	}
}

func (v *vault) set(name, value string) (s api.Secret) {
	v.via.JSON(&s, "secret", "set", "--timeout", "60s", name, value)
	return s
}

func (v *vault) run(name string, args ...string) []rig.Instance {
	return v.via.Run(append([]string{"--name", name, "--secret", "KEY=key", "--constraint", "role=agent"}, args...)...)
}

// starts waits until guests have started with a value that often, and returns when they did.
func (v *vault) starts(t *testing.T, name, value string, least int) (at []time.Time) {
	t.Helper()
	rig.Wait(t, name+" with "+value, time.Minute, func() error {
		var lines []rig.LogEntry
		at = nil
		if err := v.via.TryJSON(&lines, "logs", name); err != nil {
			return err
		}
		for _, l := range lines {
			if l.Line == backwards(value) {
				at = append(at, l.Time)
			}
		}
		return rig.Want("the number of starts", min(len(at), least), least)
	})
	return at
}

func (v *vault) answers(t *testing.T, path, want string) {
	t.Helper()
	rig.Wait(t, path, time.Minute, func() error { return answerHas(v.agent, path, "200 "+want) })
}

func (v *vault) reachOnlyTheirGuests(t *testing.T) {
	t.Helper()
	mustRefuse(t, v.via, "wasmatrix secret set key", "run", "--secret", "KEY=key", v.program)
	v.set("key", planted+"-1")
	web := v.run("web", "--http", "/web", v.program)[0]
	v.run("worker", "--count", "3", v.program, "--", "3600000")
	v.run("batch", "--restart", "never", v.program, "--", "3600000")
	v.via.Run("--name", "other", "--http", "/other", "--constraint", "role=agent", v.program)
	v.starts(t, "worker", planted+"-1", 3)
	v.answers(t, "/web?scan="+backwards(planted), "found")
	if err := answerHas(v.agent, "/other?scan="+backwards(planted), "absent"); err != nil {
		t.Error(err)
	}
	conn, err := v.Leader().Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = pb.NewSecretServiceClient(conn).FetchSecrets(t.Context(),
		&pb.FetchSecretsRequest{InstanceId: web.InstanceID, NodeId: v.via.Members()[v.via.Name].NodeID})
	if rpc.CodeOf(err) != rpc.InstanceNotFound {
		t.Errorf("secrets for a node without the instance: %v", err)
	}
	moves := v.via.Run("--name", "moves", "--secret", "KEY=key", v.program, "--", "3600000")[0]
	v.via.JSON(new(any), "node", "drain", "--timeout", "60s", moves.NodeName)
	v.starts(t, "moves", planted+"-1", 1) // its earlier output is gone
	v.via.JSON(new(any), "stop", "moves")
	mustRefuse(t, v.via, "used by batch, web, worker", "secret", "rm", "key")
}

func (v *vault) areKeptIfTheNewValueFails(t *testing.T) {
	t.Helper()
	mustRefuse(t, v.via, "was taken back", "secret", "set", "--timeout", "60s", "key", "bad-"+planted+strings.Repeat("x", 60))
	v.answers(t, "/web", backwards(planted+"-1"))
	v.starts(t, "worker", planted+"-1", 4)
	if s := v.set("key", planted+"-1"); s.Error != "" {
		t.Errorf("after the next change: %+v", s)
	}
	v.set("own", "bad")
	v.via.Run("--name", "late", "--secret", "KEY=own", "--backoff", "60s", v.program, "--", "3600000")
	rig.Wait(t, "a guest to fail", time.Minute, func() error { return rig.Want("it", v.via.Inspect("late").Status, "restarting") })
	s := v.set("own", planted+"-1")
	if at := v.starts(t, "late", planted+"-1", 1); at[0].Sub(*s.ChangedAt) > 20*time.Second {
		t.Errorf("a failed guest waited for its restart until %s", at[0])
	}
	if at := v.starts(t, "worker", planted+"-1", 4); len(at) != 4 {
		t.Errorf("more than one worker was restarted: %v", at)
	}
}

func (v *vault) comeBackFromBackups(t *testing.T) {
	t.Helper()
	var ignored any
	backup := filepath.Join(t.TempDir(), "backup")
	v.set("removed", planted+"-removed")
	v.set("leaked", planted+"-leaked")
	v.via.JSON(&ignored, "operator", "snapshot", "save", backup)
	v.set("leaked", planted+"-replaced")
	v.via.JSON(&ignored, "update", "--secret", "KEY=removed", "other")
	v.via.JSON(&ignored, "update", "--secret", "", "other")
	v.via.JSON(&ignored, "secret", "rm", "removed")
	mustRefuse(t, v.via, "wasmatrix secret set removed", "rollback", "other")
	v.via.JSON(&ignored, "operator", "snapshot", "restore", backup)
	v.via.JSON(&ignored, "rollback", "other")
	v.answers(t, "/other", backwards(planted+"-removed"))
	v.via.JSON(&ignored, "update", "--secret", "KEY=leaked", "other")
	v.answers(t, "/other", backwards(planted+"-replaced"))
}

func (v *vault) showNowhere(t *testing.T) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "report.tar.gz")
	v.via.JSON(new(debugged), "operator", "debug", "--all", "--with-guest-data", "--duration", "1s", "--file", archive)
	all := unpack(t, archive)
	for _, command := range []string{"ps --all", "secret ls", "events", "routes", "logs web", "logs worker"} {
		r := v.via.CLI(strings.Fields(command)...)
		if all[command] = []byte(r.Stdout); r.Code != 0 {
			t.Errorf("%s: %v", command, r.Err())
		}
	}
	for _, n := range v.Nodes() {
		all["log of "+n.Name] = []byte(n.Log())
		err := filepath.WalkDir(n.DataDir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() && (n == v.agent || entry.Name() != "raft.db") {
				all[path], err = os.ReadFile(path)
			}
			if os.IsNotExist(err) { // a temporary file
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for where, content := range all {
		if bytes.Contains(content, []byte(planted)) || bytes.Contains(content, []byte("secret/key")) { // as the metadata has it
			t.Errorf("%s contains a secret", where)
		}
	}
	if !bytes.Contains(all["logs worker"], []byte("using [secret]")) {
		t.Errorf("the output is %s", all["logs worker"])
	}
}

func (v *vault) changeInTurnsAcrossLeaders(t *testing.T) {
	t.Helper()
	leader, before := v.Leader(), v.via.PS("--name", "worker")
	if leader == v.via {
		v.via = v.Followers()[0]
	}
	clients := visit(t, "/web?count", []*rig.Node{v.agent})
	var s api.Secret
	done := make(chan error, 1)
	go func() { done <- v.via.TryJSON(&s, "secret", "set", "--timeout", "60s", "key", planted+"-2") }()
	v.starts(t, "worker", planted+"-2", 1)
	leader.Kill()
	v.answers(t, "/web", backwards(planted+"-2"))
	clients.end()
	if err := <-done; err != nil || s.Outdated != 1 { // the batch
		t.Fatalf("%+v, %v", s, err)
	}
	v.starts(t, "worker", planted+"-2", 3)
	var at []time.Time
	for _, old := range before {
		now := v.via.Inspect(old.InstanceID)
		if at = append(at, *now.StartedAt); now.Restarts != old.Restarts+1 {
			t.Errorf("%d restarts after %d", now.Restarts, old.Restarts)
		}
	}
	if slices.SortFunc(at, time.Time.Compare); at[1].Sub(at[0]) < time.Second || at[2].Sub(at[1]) < time.Second {
		t.Errorf("the workers restarted at %v", at)
	}
	if err := answerHas(v.agent, "/web?scan="+backwards(planted+"-1"), "absent"); err != nil {
		t.Error(err)
	}
}

func (v *vault) outlastNodesAndTheQuorum(t *testing.T) {
	t.Helper()
	v.agent.Kill()
	v.agent.Restart()
	v.answers(t, "/web", backwards(planted+"-2"))
	v.run("loop", "--restart", "always", "--backoff", "0s", v.program, "--", "200")
	for _, n := range v.Running() {
		if n != v.via && n != v.agent {
			n.Kill()
		}
	}
	v.starts(t, "loop", planted+"-2", len(v.starts(t, "loop", planted+"-2", 1))+1)
}
