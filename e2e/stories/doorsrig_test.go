package stories

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	"github.com/wasmatrix/wasmatrix/controlplane/access"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const hookSecret = "made-up:hook-key"

func (d door) admits(who string) bool { return slices.Contains(strings.Fields(d.who), who) }

// allMethods returns the RPCs of a node, by the names of their doors.
func allMethods() map[string]protoreflect.MethodDescriptor {
	all, served := map[string]protoreflect.MethodDescriptor{}, regexp.MustCompile(`^(wasmatrix|grpc\.health|grpc\.reflection)\.`)
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for s := range file.Services().Len() {
			service := file.Services().Get(s)
			for n := range service.Methods().Len() {
				if m := service.Methods().Get(n); served.MatchString(string(m.FullName())) {
					all[strings.TrimPrefix(fullName(m), "wasmatrix.v1.")] = m
				}
			}
		}
	}
	return all
}

func fullName(m protoreflect.MethodDescriptor) string {
	return fmt.Sprint(m.Parent().FullName(), "/", m.Name())
}

// checkRows fails unless the table names all RPCs, and all functions that serve a request, pass it
// to the agent, or set up a guest.
func checkRows(t *testing.T, methods map[string]protoreflect.MethodDescriptor) {
	t.Helper()
	left := slices.Collect(maps.Keys(methods))
	head := regexp.MustCompile(`^(?:\((?:\w+ )?\*?(\w+)\) )?(\w+)`)
	enters := regexp.MustCompile(`^(\(.*?\) )?[sS]erve([A-Z]\w*)?\(|\.guestSpec\(|Guests\.Serve\(`)
	for _, dir := range []string{"agent", "ingress"} {
		files, err := filepath.Glob(filepath.Join("..", "..", dir, "*.go"))
		must(t, err)
		for _, file := range files {
			source, err := os.ReadFile(file)
			must(t, err)
			for _, function := range strings.Split(string(source), "\nfunc ")[1:] {
				if !strings.HasSuffix(file, "_test.go") && enters.MatchString(function) {
					left = append(left, strings.Join(head.FindStringSubmatch(function)[1:], "."))
				}
			}
		}
	}
	for _, d := range doors {
		names := strings.Fields(d.through)
		if d.path == "" {
			names = append(names, d.name)
		}
		for _, name := range names {
			n := slices.Index(left, name)
			if n < 0 {
				t.Fatalf("the table of doors names %s twice, or it doesn't exist", name)
			}
			left = slices.Delete(left, n, n+1)
		}
	}
	if len(left) > 0 {
		t.Errorf("the table of doors has no row for %q", left)
	}
}

// bank is a cluster whose leader runs the apps in testdata/doors, with all kinds of callers.
type bank struct {
	t             *testing.T
	leader, agent *rig.Node
	leaderID      string
	ids           map[string]string                   // of the instances, by name
	conns         map[string]grpc.ClientConnInterface // to the leader, by caller
	detour        grpc.ClientConnInterface            // of the agent, to a node that forwards calls
	links         map[string]http.RoundTripper        // for the requests that nodes pass on, by role
}

func openBank(t *testing.T) *bank {
	t.Helper()
	c := product.Form(t, 1, "--node-loss-grace", "5m") // instances stay on the agent while it restarts
	b := &bank{
		t: t, leader: c.Any(), ids: map[string]string{},
		conns: map[string]grpc.ClientConnInterface{}, links: map[string]http.RoundTripper{},
	}
	run(t, b.leader, "secret", "set", "bank.LOGIN", "ada:long-password")
	run(t, b.leader, "secret", "set", "bank.HOOK", hookSecret)
	run(t, b.leader, "deploy", "--yes", "testdata/doors/bank")
	run(t, b.leader, "deploy", "--yes", "testdata/doors/front")
	for _, i := range b.leader.PS() {
		b.ids[i.Name], b.leaderID = i.InstanceID, i.NodeID
	}
	for _, role := range []string{"voter", "agent"} {
		c.Node(role).Start("--join", b.leader.Gossip(), "--join-token", b.token("join-token", "--role", role),
			"--label", "role="+role)
	}
	c.WaitFormed(3)
	b.agent = c.Get("agent")
	b.connectAs(c.Get("voter"))
	b.detour = b.connectAs(b.agent).Conn(b.leader.Members()["voter"].NodeID, c.Get("voter").RPC())
	keep := func(conn *grpc.ClientConn, err error) *grpc.ClientConn {
		must(t, err)
		t.Cleanup(func() { must(t, conn.Close()) })
		return conn
	}
	var authority identity.Fingerprint
	for who, flag := range map[string]string{
		"viewer": "--role=viewer", "operator": "--role=operator", "admin": "--role=admin", "token": "--app=blog",
	} {
		token, err := identity.ParseUserToken(b.token("token", "create", "--name", who, flag))
		must(t, err)
		b.conns[who], authority = keep(rpc.Dial(b.leader.RPC(), &token)), token.Authority
	}
	anonymous := grpc.WithTransportCredentials(credentials.NewTLS(identity.ToCluster(authority)))
	b.conns["outsider"], b.conns["local"] = keep(grpc.NewClient(b.leader.RPC(), anonymous)), keep(b.leader.Connect())
	return b
}

func (b *bank) token(command ...string) string {
	var created struct{ Token string }
	b.leader.JSON(&created, command...)
	return created.Token
}

// connectAs connects to the leader with the certificate of a node.
func (b *bank) connectAs(n *rig.Node) *rpc.Peers {
	raw, err := os.ReadFile(filepath.Join(n.DataDir, access.IdentityFile))
	must(b.t, err)
	id, err := identity.Parse(raw)
	must(b.t, err)
	port, err := rpc.Listen("127.0.0.1:0", identity.NewKeeper(id), nil)
	must(b.t, err)
	peers, links := rpc.NewPeers(identity.NewKeeper(id)), port.RequestStream(n.RPC())
	ended := make(chan error, 1)
	go func() { ended <- port.Run(b.t.Context()) }()
	b.t.Cleanup(func() { must(b.t, errors.Join(peers.Close(), <-ended)) })
	b.conns[n.Name] = peers.Conn(b.leaderID, b.leader.RPC())
	b.links[n.Name] = &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return links.DialNode(b.leaderID, b.leader.RPC(), patience)
	}}
	return peers
}

// call returns the first response to a request, or its error, and whether that refuses the caller.
func (b *bank) call(conn grpc.ClientConnInterface, m protoreflect.MethodDescriptor, req proto.Message) (_ string, refused bool) {
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	resp := &emptypb.Empty{}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/"+fullName(m))
	if err == nil {
		_, _ = stream.SendMsg(req), stream.CloseSend() // RecvMsg returns the status
		err = stream.RecvMsg(resp)
	}
	return fmt.Sprintf("%q, %v", resp.ProtoReflect().GetUnknown(), err),
		status.Code(err) == codes.Unauthenticated || status.Code(err) == codes.PermissionDenied
}

// tryMethod lets everybody call an RPC. Roles are checked before the request is read, so a damaged
// one shows who gets in, and has no effect.
func (b *bank) tryMethod(d door, m protoreflect.MethodDescriptor) {
	damaged := &emptypb.Empty{}
	damaged.ProtoReflect().SetUnknown([]byte{0xff})
	for who, conn := range b.conns {
		var req proto.Message = damaged
		if who == "token" && d.admits("token") {
			req = &emptypb.Empty{}
		} else if who == "token" {
			req = about("blog", m.Input())
		}
		want := d.admits(who) || d.admits(who+":own") || who == "local" && d.admits("voter")
		if got, refused := b.call(conn, m, req); refused == want || strings.Contains(got, "bank") {
			b.t.Errorf("%s: %s gets %s", d.name, who, got)
		}
	}
	if d.admits("token:own") {
		if got, refused := b.call(b.conns["token"], m, about("bank", m.Input())); !refused {
			b.t.Errorf("%s: the token of another app gets %s", d.name, got)
		}
	}
	if d.admits("agent:own") {
		refusal := regexp.MustCompile("may not use|only its own logs|forwards no requests")
		for _, conn := range []grpc.ClientConnInterface{b.conns["agent"], b.detour} {
			got, refused := b.call(conn, m, b.asLeader(m.Input()))
			if !refused && !refusal.MatchString(got) || strings.Contains(got, "confidential") {
				b.t.Errorf("%s: an agent that asks for what another node has gets %s", d.name, got)
			}
		}
	}
}

// about returns a request about what belongs to an app.
func about(app string, request protoreflect.MessageDescriptor) proto.Message {
	return fill(request, map[string]string{
		"app": app, "database": app, "bucket": app, "target": app, "name": app + "/jobs", "ref": app + ".inner",
		"provider_id": "sql", "KeyTarget.provider_id": "kv", "BlobTarget.provider_id": "blob", "TryReleaseRequest.release": app,
	})
}

// asLeader returns a request about the leader, and an instance on it.
func (b *bank) asLeader(request protoreflect.MessageDescriptor) proto.Message {
	id := b.ids["bank.yearly"]
	values := map[string]string{
		"node": b.leaderID, "node_id": b.leaderID, "Node.name": b.leader.Name, "boot_id": id, "instance_id": id, "ref": "bank.inner",
		"app": "bank", "search": "confidential", "claim": id, "schedule_id": id, "call_id": id[:16],
		"target": id, "caller": id, "CapabilityCaller.name": "bank.yearly", "grant": id, "capability_id": "sql",
	}
	call, err := proto.Marshal(fill(new(pb.SQLCall).ProtoReflect().Descriptor(), values))
	must(b.t, err)
	values["call"] = string(call)
	return fill(request, values)
}

// fill sets the fields that have a value, by FIELD or MESSAGE.FIELD. For a nested message, any
// value says that it is filled, too.
func fill(message protoreflect.MessageDescriptor, values map[string]string) *dynamicpb.Message {
	m := dynamicpb.NewMessage(message)
	for n := range message.Fields().Len() {
		f := message.Fields().Get(n)
		switch value := cmp.Or(values[string(message.Name()+"."+f.Name())], values[string(f.Name())]); {
		case value == "" || f.Cardinality() == protoreflect.Repeated:
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString(value))
		case f.Kind() == protoreflect.BytesKind:
			m.Set(f, protoreflect.ValueOfBytes([]byte(value)))
		case f.Kind() == protoreflect.MessageKind:
			m.Set(f, protoreflect.ValueOfMessage(fill(f.Message(), values)))
		}
	}
	return m
}

// tryGuest lets a caller take a way to a guest, with and without the password.
func (b *bank) tryGuest(d door, who string) {
	for _, password := range []string{"", "wrong", "long-password"} {
		got, want := b.enter(d, who, password), d.admits(who) || d.admits(who+":login") && password == "long-password"
		if strings.Contains(got, d.inside) != want || !want && d.admits(who+":login") && !strings.Contains(got, "and a password") {
			b.t.Errorf("%s: %s with the password %q gets %s", d.name, who, password, got)
		}
	}
}

// enter returns the status and the body that a caller gets.
func (b *bank) enter(d door, who, password string) string {
	r, err := http.NewRequestWithContext(b.t.Context(), http.MethodGet, ingress(b.leader)+d.path, nil)
	must(b.t, err)
	if r.Host = "bank.test"; who == "app" || who == "stranger" {
		r.Host, r.URL.RawQuery = "front.test", "" // its own node would answer a signed URL
	}
	if password != "" {
		r.SetBasicAuth("ada", password)
	}
	if d.path == "/socket" {
		maps.Copy(r.Header, http.Header{
			"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Wasmatrix-Upgrade": {"websocket"},
			"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
		})
	}
	if b.links[who] != nil {
		b.passOn(d, r)
	}
	resp, err := cmp.Or(b.links[who], http.DefaultTransport).RoundTrip(r)
	must(b.t, err)
	if resp.StatusCode == http.StatusSwitchingProtocols {
		defer resp.Body.Close()
		return resp.Status
	}
	return resp.Status + ": " + answer(resp, nil)
}

// passOn turns a request into one between nodes. A call claims to be from the app front.
func (b *bank) passOn(d door, r *http.Request) {
	head := []string{b.ids["bank."+d.component], "/" + d.component, "127.0.0.1:1", "HTTP/1.1", r.Host}
	fetch := fmt.Sprintf(`["Array",["fetch",["Array",[["Request",[{"method":"GET","url":"http://a/"},null,["authorization",%q]]]]]`,
		r.Header.Get("Authorization"))
	if value := map[string]string{
		"/props": fetch + `,null,["Object",[["way","props"]]]]]`, "/named": fetch + `,"Named"]]`,
		"/method": ` ["enter",[]]`, "/object": ` ["enter",[]]`,
	}[d.path]; value != "" {
		envelope := url.Values{"size": {strconv.Itoa(len(value))}}
		if d.path == "/object" {
			head[0], envelope["database"] = "objects:bank", fact.Class{App: "bank", Stored: "Vault"}.Find("main")
		}
		head = append(head, b.ids["front.worker"], "front.worker", envelope.Encode())
		r.Method, r.Body, r.ContentLength = http.MethodPost, io.NopCloser(strings.NewReader(value)), int64(len(value))
	}
	r.Header["Wasmatrix-Request"] = head
}

// checkSecretURLs sends a secret in a path to a node that has its value, and to one that doesn't.
// Viewers could read it in the logs of both.
func (b *bank) checkSecretURLs() {
	send := func(n *rig.Node, status, logged string) {
		rig.Wait(b.t, "status "+status, patience, func() error {
			r, err := http.NewRequest(http.MethodGet, ingress(n)+"/hook/"+n.Name+"/"+url.QueryEscape(hookSecret), nil)
			must(b.t, err)
			r.Host = "bank.test"
			r.SetBasicAuth("ada", "long-password")
			return contains(answer(http.DefaultClient.Do(r)), status)
		})
		prints(b.t, b.leader, logged, "logs", "--status", status, "bank")
		if status != "503" { // maintenance is no failure of the route
			prints(b.t, b.leader, logged, "routes", "bank.test/")
		}
	}
	send(b.leader, "500", "/hook/n1/[secret]")
	send(b.agent, "500", "/hook/agent/[secret]")
	prints(b.t, b.agent, "/hook/agent/[secret]", "logs", "--status", "500", "bank")
	run(b.t, b.leader, "app", "maintenance", "bank", "on")
	send(b.agent, "503", "/[hidden]")
	run(b.t, b.leader, "app", "maintenance", "bank", "off")
}

// checkProofs lets the agent call the bank for instances that may do so, and then for the same
// ones with grants that it has made up.
func (b *bank) checkProofs() {
	start := func(name string, args ...string) string {
		return b.leader.Run(append([]string{"--name", name, "--constraint", "role=agent"}, args...)...)[0].InstanceID
	}
	edge := start("edge", "--http", "/edge", "testdata/doors/edge.js")
	var granting sync.WaitGroup
	for _, app := range []string{"bank", "one", "two", "three"} {
		granting.Go(func() {
			grants := []*pb.Grant{{CapabilityId: "http", Permissions: []string{"http:app:" + app}}}
			req := &pb.AssignCapabilityRequest{Ref: edge, Grants: grants}
			if _, err := pb.NewControlPlaneServiceClient(b.conns["operator"]).AssignCapability(b.t.Context(), req); err != nil {
				b.t.Error(err)
			}
		})
	}
	granting.Wait()
	run(b.t, b.leader, "capability", "revoke", edge, "http=http:app:two")
	serves(b.t, b.leader, "/edge", "in inner")
	start("bank.task", "--schedule", "0 0 1 1 *", "testdata/doors/bank/yearly.js")
	inner := door{component: "inner", path: "/inner"}
	must(b.t, contains(b.enter(inner, "agent", ""), "in inner"))

	b.agent.Kill()
	j, found, err := journal.Open(journal.Config{Dir: filepath.Join(b.agent.DataDir, "journal")})
	must(b.t, err)
	for _, i := range found.Records {
		i.Grants = append(i.Grants, &pb.Grant{CapabilityId: "sql", ProviderType: "sql", Permissions: []string{"sql:read"}})
		j.Put(i)
	}
	ended, cancel := context.WithCancel(b.t.Context())
	cancel()
	must(b.t, j.Run(ended)) // it writes what it has before it returns
	b.agent.Restart()
	serves(b.t, b.leader, "/edge", "no route")
	rig.Wait(b.t, "the refusal of the agent", patience, func() error { return contains(b.enter(inner, "agent", ""), "999") })
	must(b.t, contains(fmt.Sprint(b.leader.CLI("capability", "grant", edge, "kv=kv:read").Err()), "has no proof"))
}
