package jstest

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// Class is the export that [Objects] runs. Its binding is OBJECTS.
var Class = fact.Class{App: "api", Name: "Tested", Stored: "Tested"}

// Objects runs the Durable Objects of a single node, with real databases.
type Objects struct {
	*objects.Host

	// Replication holds back the gates after a commit while it is locked, like a slow network.
	Replication sync.RWMutex
}

// OpenObjects returns objects that run until the test ends.
func OpenObjects(t testing.TB) *Objects {
	t.Helper()
	all := &Objects{}
	all.Host = objects.NewHost("n", oneNode{group: sqltest.Group(t), of: all}, nil, func() bool { return false })
	var running sync.WaitGroup
	running.Go(func() { _ = all.Run(t.Context()) }) // it returns nil
	t.Cleanup(running.Wait)
	return all
}

// Bind returns an app with the binding.
func (all *Objects) Bind(app App) App {
	app.Spec.Classes, app.Spec.Components = map[string]fact.Class{"OBJECTS": Class}, onlyObjects{host: all.Host}
	return app
}

// Deploy lets some guests run the class, until they are withdrawn or the test ends.
func (all *Objects) Deploy(t testing.TB, guests *Guests, version string, env map[string]string) *objects.Program {
	t.Helper()
	p := &objects.Program{Classes: map[string]fact.Class{Class.Prefix(): Class}, Version: version, Remark: t.Logf}
	p.Run = func(ctx context.Context, g *objects.Guest) error {
		if exit := guests.Run(ctx, func(s *runtime.Spec) { s.Object, s.Env = g, env }); exit.Trap != "" {
			t.Error(exit.Trap)
			return errors.New(exit.Trap)
		}
		return nil
	}
	all.Offer(p)
	t.Cleanup(func() { all.Withdraw(p) })
	return p
}

// onlyObjects refuses the calls of services. It implements [native.Components].
type onlyObjects struct{ host *objects.Host }

var errNoServices = errors.New("this node has no services")

func (onlyObjects) Fetch(context.Context, string, fact.Cause, *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	return nil, errNoServices
}

func (o onlyObjects) Send(ctx context.Context, _ string, c *objects.Call) (objects.Message, error) {
	if c.Database == "" {
		return objects.Message{}, errNoServices
	}
	return o.host.Send(ctx, c)
}

// oneNode is a cluster without other nodes, so nobody calls the methods for those.
type oneNode struct {
	objects.Cluster

	group *replica.Group
	of    *Objects
}

func (n oneNode) Lead(ctx context.Context, began func(), alarm func(string, int64)) {
	n.group.Lead(ctx, began, alarm)
}
func (n oneNode) Leader() (string, bool) { return n.group.Leader() }
func (oneNode) Voters() []string         { return nil }

func (n oneNode) OpenObject(ctx context.Context, database string) (objects.Storage, error) {
	o, err := n.group.OpenObject(ctx, database, func() (replica.Limits, error) {
		return replica.Limits{
			Quota: capability.DefaultDatabaseQuota, Patience: capability.DefaultTimeout, Spools: &sqltest.Spools,
		}, nil
	})
	return &delayed{Object: o, replication: &n.of.Replication}, err
}

type delayed struct {
	*replica.Object

	replication *sync.RWMutex
	written     bool
}

func (d *delayed) Commit(ctx context.Context) error {
	d.written = d.written || d.Writing()
	return d.Object.Commit(ctx)
}

func (d *delayed) Gate(withHeld bool) func(context.Context) error {
	wait, written := d.Object.Gate(withHeld), d.written || d.Writing()
	return func(ctx context.Context) error {
		if written {
			d.replication.RLock()
			defer d.replication.RUnlock()
		}
		return wait(ctx)
	}
}
