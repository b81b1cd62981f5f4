package autodns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	shop    = "shop.example.test"
	testURL = "rfc2136://key@127.0.0.1/example.test,other.test"
	secret  = "c2VjcmV0"
	subnet  = "192.0.2."
)

// memory is a DNS service that works in simulated time.
type memory struct {
	mu            sync.Mutex // also guards the worlds that use it
	records       []zone.Record
	reads, writes int
	silent        string // a zone that doesn't answer
	lazy          bool   // it accepts removals, but keeps the records
}

func (m *memory) locked(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *memory) List(ctx context.Context, in string) (all []zone.Record, _ error) {
	var silent bool
	if m.locked(func() { m.reads++; all, silent = slices.Clone(m.records), m.silent == in }); !silent {
		return all, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	<-ctx.Done()
	return nil, ctx.Err()
}

func (m *memory) Add(_ context.Context, _ string, r zone.Record) error {
	m.locked(func() { m.writes++; m.records = applied(m.records, step{r, false}) })
	return nil
}

func (m *memory) Remove(_ context.Context, _ string, r zone.Record) error {
	m.locked(func() {
		if m.writes++; !m.lazy {
			m.records = applied(m.records, step{r, true})
		}
	})
	return nil
}

func applied(all []zone.Record, s step) []zone.Record {
	all = slices.DeleteFunc(slices.Clone(all), func(r zone.Record) bool { return r.Name == s.Name && r.Value == s.Value })
	if s.TTL = zone.TTL; !s.remove {
		all = append(all, s.Record)
	}
	return all
}

// world is a cluster with a keeper. The id of a node is the last number of its address.
type world struct {
	*memory
	pb.DNSServiceClient

	t      *testing.T
	fsm    *raftfsm.FSM
	keeper *Keeper
	stop   func()

	names   []string
	dead    string // ids
	badDisk string // ids
	deposed bool   // without knowing it
	behind  bool   // its barriers fail
	terms   uint64 // that have ended
	voters  map[string]*Keeper
}

func newWorld(t *testing.T, service *memory, ids ...string) *world {
	t.Helper()
	w := &world{memory: service, t: t, fsm: raftfsm.New(), names: []string{shop}, stop: func() {}}
	for _, id := range ids {
		w.must(w.Apply(t.Context(), &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{
			NodeId: id, Name: id, IngressUrl: "https://" + subnet + id + ":443", State: pb.NodeState_NODE_STATE_ACTIVE,
			Capabilities: feature.Names(),
		}}}}))
	}
	w.elect()
	w.set()
	return w
}

func simulate(t *testing.T, test func(*world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(newWorld(t, &memory{}, "1", "2", "3")) })
}

// elect replaces the keeper by one that knows only the metadata.
func (w *world) elect() {
	w.stop()
	k := New(Config{
		Cluster: w, Metadata: w.fsm, Leader: w, Log: slog.New(slog.DiscardHandler),
		Node: func(id, _ string) pb.DNSServiceClient { return voter{keeper: w.voters[id]} },
		Names: func() (names []string, _ bool) {
			w.locked(func() { names = slices.Clone(w.names) })
			return names, names != nil
		},
	})
	k.open = func(url, secret string) (*zone.Access, error) {
		a, err := zone.Open(url, secret)
		a.Service = w.memory
		return a, err
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = k.Run(ctx) })
	w.keeper, w.stop = k, func() { cancel(); running.Wait() }
	w.t.Cleanup(w.stop)
}

func (*world) HostAddrs(string) []netip.Addr { return nil }

func (w *world) Leadership() cluster.Leadership {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cluster.Leadership{Self: true, Term: w.terms + 1}
}

func (w *world) Barrier(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.behind {
		return raft.ErrLeadershipLost
	}
	return nil
}

func (w *world) Member(id string) (cluster.Member, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if strings.Contains(w.dead, id) {
		return cluster.Member{State: "dead"}, true
	}
	return cluster.Member{Name: id, State: "alive", BadDisk: strings.Contains(w.badDisk, id)}, true
}

func (w *world) Voters() (ids []string) {
	w.locked(func() { ids = slices.Sorted(maps.Keys(w.voters)) })
	return ids
}

// voter calls the keeper of another node. Without one, it is of an earlier version.
type voter struct {
	pb.DNSServiceClient

	keeper *Keeper
}

func (v voter) CheckDNS(ctx context.Context, req *pb.CheckDNSRequest, _ ...grpc.CallOption) (*pb.CheckDNSResponse, error) {
	if v.keeper == nil {
		return nil, errors.New("unknown method")
	}
	return v.keeper.CheckDNS(ctx, req)
}

func (w *world) VerifyLeader(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.deposed {
		return raft.ErrNotLeader
	}
	return nil
}

func (w *world) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	refused, _ := w.fsm.Apply(&raft.Log{Data: raw}).(error)
	return errors.Join(err, refused)
}

func (w *world) GetDNSStatus(context.Context, *pb.GetDNSStatusRequest, ...grpc.CallOption) (*pb.GetDNSStatusResponse, error) {
	return w.keeper.GetDNSStatus(w.t.Context(), nil)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) set(adopt ...string) {
	w.t.Helper()
	_, err := w.keeper.SetDNS(w.t.Context(), &pb.SetDNSRequest{Url: testURL, Secret: secret, Adopt: adopt})
	w.must(err)
}

func (w *world) remove(name string) error {
	_, err := w.keeper.RemoveDNS(w.t.Context(), &pb.RemoveDNSRequest{Name: name})
	return err
}

func (w *world) setDead(ids string) { w.locked(func() { w.dead = ids }) }

func (w *world) setState(id string, state pb.NodeState) {
	op := &pb.Command_SetNodeState{SetNodeState: &pb.SetNodeState{NodeId: id, State: state}}
	w.must(w.Apply(w.t.Context(), &pb.Command{Op: op}))
	w.keeper.Flush(w.t.Context())
}

// after lets time pass, and checks which nodes the shop's records have.
func (w *world) after(d time.Duration, want string) {
	w.t.Helper()
	time.Sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := strings.ReplaceAll(strings.Join(values(newContent("", w.records).find(shop, "A")), ""), subnet, ""); got != want {
		w.t.Fatalf("after %s, the records have the nodes %q, want %q", d, got, want)
	}
}

func (w *world) calls() (reads, writes int) {
	w.locked(func() { reads, writes, w.reads, w.writes = w.reads, w.writes, 0, 0 })
	return reads, writes
}

func TestDeadNodeLeavesAndReturnsAfterProbation(t *testing.T) {
	simulate(t, func(w *world) {
		w.after(0, "123")
		w.setDead("1")
		w.after(9*time.Second, "23")
		w.setDead("")
		w.after(25*time.Second, "23")
		w.after(10*time.Second, "123")
	})
}

func TestNodeWithABadDiskLeavesUnlessItIsTheLast(t *testing.T) {
	simulate(t, func(w *world) {
		w.locked(func() { w.badDisk = "1" })
		w.after(9*time.Second, "23")
		w.locked(func() { w.badDisk = "123" })
		w.after(time.Minute, "23")
	})
}

func TestFlappingNodeChangesLittle(t *testing.T) {
	for outage, most := range map[time.Duration]int{5 * time.Second: 0, 15 * time.Second: 3} {
		simulate(t, func(w *world) {
			w.calls()
			for range 8 {
				w.setDead("1")
				time.Sleep(outage)
				w.setDead("")
				time.Sleep(45 * time.Second)
			}
			if _, writes := w.calls(); writes > most {
				w.t.Errorf("outages of %s cause %d changes, want at most %d", outage, writes, most)
			}
		})
	}
}

func TestNewLeaderWithoutRoutesRemovesOnlyTheDeadNode(t *testing.T) {
	simulate(t, func(w *world) {
		w.locked(func() { w.names, w.dead = nil, "13" }) // gossip hasn't found node 3 yet
		w.elect()
		w.after(4*time.Second, "123")
		w.setDead("1")
		w.after(5*time.Second, "23")
	})
}

func TestDeposedLeaderChangesNothingAndALateStepIsRepaired(t *testing.T) {
	simulate(t, func(w *world) {
		w.locked(func() { w.deposed, w.dead = true, "23" })
		w.after(time.Minute, "123")
		w.locked(func() { w.deposed, w.dead = false, "" })
		w.elect()
		w.after(time.Second, "123")
		w.must(w.Remove(w.t.Context(), "", zone.Record{Name: shop, Value: subnet + "2"}))
		w.after(recheckAfter+time.Second, "123")
	})
}

func TestDrainRemovesTheAddressAtOnceButNotTheLast(t *testing.T) {
	simulate(t, func(w *world) {
		w.setState("1", pb.NodeState_NODE_STATE_DRAINING)
		w.after(0, "23")
		w.setState("1", pb.NodeState_NODE_STATE_LEFT)
		w.setState("2", pb.NodeState_NODE_STATE_LEFT)
		w.after(0, "3")
		w.setState("3", pb.NodeState_NODE_STATE_LEFT)
		w.after(time.Minute, "3")
		w.setState("1", pb.NodeState_NODE_STATE_ACTIVE)
		w.setState("2", pb.NodeState_NODE_STATE_ACTIVE)
		w.after(5*time.Second, "12")
	})
}

func TestSilentZoneHoldsUpNeitherADrainNorOtherZones(t *testing.T) {
	simulate(t, func(w *world) {
		w.locked(func() { w.silent = "other.test" })
		began := time.Now()
		if w.setState("1", pb.NodeState_NODE_STATE_DRAINING); time.Since(began) > flushWithin {
			w.t.Errorf("the drain has waited for %s", time.Since(began))
		}
		w.after(0, "23")
		w.calls()
		time.Sleep(5 * time.Minute)
		status := w.keeper.Status()
		if reads, _ := w.calls(); reads > 20 || !strings.Contains(status.GetError(), "other.test") {
			w.t.Errorf("%d reads, and the status %v", reads, status)
		}
		w.locked(func() { w.silent = "" })
		time.Sleep(2 * time.Minute)
		if w.keeper.Status().GetError() != "" {
			w.t.Error("the error outlasts the outage")
		}
	})
}

func TestAllIncludesTheAppsThatAreStillStarting(t *testing.T) {
	simulate(t, func(w *world) {
		restored := newWorld(w.t, w.memory, "7", "8")
		restored.locked(func() { restored.names = []string{} })
		add := func(app string, count uint32, state pb.UpdateState, host string) {
			spec := &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Host: host}}}
			put, err := raftfsm.PutRelease(&pb.Release{
				App: app, Number: 1, State: state, Components: []*pb.Component{{Spec: spec, Count: count}},
			})
			w.must(err)
			w.must(restored.Apply(w.t.Context(), put))
		}
		add("shop", 1, pb.UpdateState_UPDATE_STATE_RUNNING, shop)
		add("stopped", 1, pb.UpdateState_UPDATE_STATE_SUCCEEDED, "stopped."+shop)
		add("off", 0, pb.UpdateState_UPDATE_STATE_RUNNING, "off."+shop)
		add("preview", 1, pb.UpdateState_UPDATE_STATE_RUNNING, "preview."+shop)
		preview, err := raftfsm.PutPreview(&pb.Preview{App: "preview"})
		w.must(err)
		w.must(restored.Apply(w.t.Context(), preview))
		restored.set("all")
		if got := restored.fsm.DNS().GetAdopt(); !slices.Equal(got, []string{shop}) {
			w.t.Errorf("the cluster adopts %v", got)
		}
		w.after(time.Minute, "123")
		restored.locked(func() { restored.names = []string{shop} })
		w.after(2*time.Minute, "78")
	})
}

func TestRestoredClusterTakesNamesOnlyWhenToldAndOnlyOnce(t *testing.T) {
	simulate(t, func(w *world) {
		byOldVersion := w.fsm.Metadata()
		raftfsm.KeepCurrent(&pb.Metadata{}, byOldVersion)
		if len(w.fsm.Backup().GetSettings())+len(byOldVersion.GetSettings()) > 0 {
			w.t.Fatal("a restored cluster gets the settings")
		}
		restored := newWorld(w.t, w.memory, "7", "8")
		w.after(time.Minute, "123")
		restored.set("all")
		if w.after(2*time.Minute, "78"); !w.keeper.Status().GetNames()[0].GetProblem() {
			w.t.Error("the original reports no problem")
		}
		w.set(shop)
		w.calls()
		w.after(2*time.Minute, "123")
		if _, writes := w.calls(); writes > 0 {
			w.t.Errorf("the clusters fight with %d changes", writes)
		}
	})
}

func TestRecordsStayUntilTheirNameIsRemoved(t *testing.T) {
	simulate(t, func(w *world) {
		if w.remove(shop) == nil {
			w.t.Error("a name with a route was removed")
		}
		w.must(w.remove(""))
		if w.fsm.DNS().GetSecret() != "" {
			w.t.Error("the secret stays")
		}
		w.locked(func() { w.names, w.dead = []string{}, "1" })
		w.after(time.Minute, "123")
		w.set()
		w.after(10*time.Second, "23")
		w.must(w.remove(shop))
		time.Sleep(2 * time.Minute)
		if all, _ := w.List(w.t.Context(), "example.test"); len(all) > 0 {
			w.t.Errorf("the zone still has %v", all)
		}
	})
}

func TestOrdersWaitForTheNameServers(t *testing.T) {
	simulate(t, func(w *world) {
		ctx, began := w.t.Context(), time.Now()
		w.locked(func() { w.names = []string{"*.elsewhere.test", "*.other.test", "other.test"} })
		w.keeper.Await(ctx, "elsewhere.test")
		w.keeper.Await(ctx, "other.test")
		w.must(w.keeper.Prove(ctx, "*.other.test", "answer"))
		all, _ := w.List(ctx, "other.test")
		got := fmt.Sprint(time.Since(began).Truncate(5*time.Second), w.keeper.Wildcards(),
			values(newContent("", all).find("_acme-challenge.other.test", "TXT")))
		if want := "20s [*.other.test] [answer]"; got != want {
			w.t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestAddressOfAFormerNodeCanBeReused(t *testing.T) {
	simulate(t, func(w *world) {
		w.setState("1", pb.NodeState_NODE_STATE_LEFT)
		w.after(20*time.Second, "23")
		w.must(w.Add(w.t.Context(), "", zone.Record{Name: shop, Type: "A", Value: subnet + "1"}))
		w.after(2*time.Minute, "123")
	})
}

func TestRecordsHideNoNamesFromAWildcard(t *testing.T) {
	simulate(t, func(w *world) {
		ctx := w.t.Context()
		w.must(w.Add(ctx, "", zone.Record{Name: "*.other.test", Type: "A", Value: subnet + "9"}))
		w.locked(func() { w.names = []string{"*.example.test", "api.eu.example.test", "*.pr.other.test"} })
		if w.keeper.Prove(ctx, "*.pr.other.test", "answer") == nil {
			w.t.Error("a challenge hides the previews")
		}
		all, _ := w.List(ctx, "example.test")
		for name, want := range map[string]int{"eu.example.test": 3, "*.eu.example.test": 3, "example.test": 0, "pr.other.test": 0} {
			if got := newContent("", all).find(name, "A"); len(got) != want {
				w.t.Errorf("%s has %v", name, got)
			}
		}
	})
}

func TestStatusShowsWhatTheZoneHasAfterAChange(t *testing.T) {
	simulate(t, func(w *world) {
		time.Sleep(time.Minute)
		w.locked(func() { w.lazy = true })
		w.setState("1", pb.NodeState_NODE_STATE_DRAINING)
		status := w.keeper.Status()
		if e := status.GetNames()[0]; e.GetState() != pending || len(e.GetAddresses()) != 3 || status.GetError() == "" {
			w.t.Errorf("got %v", status)
		}
	})
}

func TestStatusNamesTheVotersThatTheServiceRefuses(t *testing.T) {
	simulate(t, func(w *world) {
		refusing := &memory{silent: "other.test"}
		other := New(Config{Metadata: w.fsm})
		other.open = func(string, string) (*zone.Access, error) { return &zone.Access{Service: refusing}, nil }
		w.locked(func() { w.voters = map[string]*Keeper{"2": other, "3": nil} })
		w.set()
		nodes := w.keeper.Status().GetNodes()
		if !nodes[1].GetProblem() || nodes[2].GetProblem() || !strings.Contains(nodes[2].GetDetail(), "isn't checked") {
			w.t.Errorf("got %v", nodes)
		}
		refusing.locked(func() { refusing.silent = "" })
		time.Sleep(2 * time.Minute)
		if w.keeper.Status().GetNodes()[1].GetProblem() {
			w.t.Error("the problem outlasts its repair")
		}
	})
}

func TestProxiedNamesBeyondUniversalSSLGetANote(t *testing.T) {
	simulate(t, func(w *world) {
		w.must(w.Add(w.t.Context(), "", zone.Record{Name: "*.other.test", Type: "A", Value: subnet + "1", Proxied: true}))
		w.locked(func() { w.names = []string{"*.pr.other.test", "shop.other.test"} })
		time.Sleep(time.Minute)
		for _, e := range w.keeper.Status().GetNames() {
			if strings.Contains(e.GetDetail(), "Universal SSL") != (e.GetName() == "*.pr.other.test") {
				w.t.Errorf("got %v", e)
			}
		}
	})
}

func TestChallengeOfASingleNameHidesNothing(t *testing.T) {
	simulate(t, func(w *world) {
		ctx := w.t.Context()
		w.must(w.Add(ctx, "", zone.Record{Name: "*.example.test", Type: "A", Value: subnet + "1"}))
		w.must(w.keeper.Prove(ctx, shop, "answer"))
		all, _ := w.List(ctx, "example.test")
		answers := newContent("", all).find("_acme-challenge."+shop, "TXT")
		if len(answers) != 1 || w.keeper.Prove(ctx, "a.example.test", "answer") == nil {
			w.t.Errorf("the zone has %v", all)
		}
	})
}

func (w *world) refuses(err error, reason string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		w.t.Errorf("got %v, want %q", err, reason)
	}
}

func (w *world) trySet(url string, adopt ...string) error {
	_, err := w.keeper.SetDNS(w.t.Context(), &pb.SetDNSRequest{Url: url, Secret: secret, Adopt: adopt})
	return err
}

// Its metadata may lack nodes, or have settings that were removed.
func TestLeaderChangesNothingBeforeItHasAppliedItsLog(t *testing.T) {
	simulate(t, func(w *world) {
		w.after(time.Minute, "123")
		w.locked(func() { w.behind, w.terms = true, 1 })
		if state := w.keeper.Status().GetNames()[0].GetState(); state != pending {
			w.t.Errorf("an earlier term's round makes the name %s", state)
		}
		w.setDead("1")
		w.calls()
		w.refuses(w.trySet(testURL), "leadership lost")
		w.refuses(w.remove(""), "leadership lost")
		w.after(time.Minute, "123")
		if _, writes := w.calls(); writes > 0 {
			w.t.Errorf("it has made %d changes", writes)
		}
		w.locked(func() { w.behind = false })
		w.after(time.Second, "23")
	})
}

func TestStepsEndWhenTheirReasonsHaveChanged(t *testing.T) {
	for _, change := range []func(*world){
		func(w *world) { w.set() },
		func(w *world) { w.setState("2", pb.NodeState_NODE_STATE_DRAINING) },
	} {
		simulate(t, func(w *world) {
			s := w.fsm.DNS()
			a, err := w.keeper.connect(s)
			w.must(err)
			v, steps := w.keeper.view(s), []step{{zone.Record{Name: shop, Type: "A", Value: subnet + "1"}, true}}
			change(w)
			w.refuses(w.keeper.take(w.t.Context(), a, v, steps), errOutdated.Error())
		})
	}
}

func TestSettingsStayUnlessTheNewOnesCanWork(t *testing.T) {
	simulate(t, func(w *world) {
		before := w.fsm.DNS().GetRevision()
		w.refuses(w.trySet(testURL, "elsewhere.test"), "can't adopt")
		w.locked(func() { w.names, w.silent = nil, "other.test" })
		w.refuses(w.trySet(testURL, "all"), "doesn't know the routes")
		w.refuses(w.trySet(testURL), "the settings stay as they were")
		if w.fsm.DNS().GetRevision() != before {
			w.t.Error("the settings have changed")
		}
	})
}

func TestNameIsRemovedOnlyIfItIsKnownToBeUnneeded(t *testing.T) {
	simulate(t, func(w *world) {
		w.locked(func() { w.names = nil })
		w.refuses(w.remove(shop), "doesn't know the routes")
		w.locked(func() { w.names = []string{"*.example.test", "api.eu.example.test"} })
		w.after(time.Minute, "123")
		w.refuses(w.remove("eu.example.test"), "needs records")
		w.refuses(w.remove("elsewhere.test"), "is no name in")
		w.must(w.remove(""))
		w.refuses(w.remove(shop), "keeps no DNS records")
		w.refuses(w.trySet(""), "keeps no DNS records")
	})
}

func TestChallengesStayInsideTheZones(t *testing.T) {
	simulate(t, func(w *world) {
		ctx := w.t.Context()
		w.must(w.Add(ctx, "", zone.Record{Name: "eu.example.test", Type: "NS", Value: "ns.elsewhere.test"}))
		w.calls()
		w.refuses(w.keeper.Prove(ctx, "elsewhere.test", "answer"), "none of the zones")
		w.refuses(w.keeper.Retract(ctx, "elsewhere.test", "answer"), "none of the zones")
		if reads, writes := w.calls(); reads+writes > 0 {
			w.t.Errorf("the service got %d reads and %d changes", reads, writes)
		}
		w.refuses(w.keeper.Prove(ctx, "a.eu.example.test", "answer"), "a zone of its own")
	})
}

func TestVoterIsCheckedOnceAnHourAndOnlyWithTheNewSettings(t *testing.T) {
	simulate(t, func(w *world) {
		service, other := &memory{}, New(Config{Metadata: w.fsm})
		other.open = func(string, string) (*zone.Access, error) { return &zone.Access{Service: service}, nil }
		w.locked(func() { w.voters = map[string]*Keeper{"2": other} })
		w.after(time.Minute, "123")
		service.locked(func() {
			if service.reads != 2 {
				w.t.Errorf("the voter has read its two zones %d times", service.reads)
			}
		})
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		_, err := other.CheckDNS(ctx, &pb.CheckDNSRequest{Revision: "later"})
		w.refuses(err, "doesn't have the settings yet")
	})
}
