package completion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// askAtMost is how long to wait for an answer from the cluster.
	askAtMost = time.Second
	// manyInstances is the maximum number of instance ids to suggest if nothing was typed yet.
	manyInstances = 50
)

// asker suggests names and ids from a cluster. If the cluster can't be reached in time, it suggests
// nothing: errors would garble the prompt.
type asker struct {
	to destination.Destination // without an address to contact no node
}

// from connects to the node and calls ask.
func (a asker) from(ask func(ctx context.Context, conn *grpc.ClientConn) proposals) proposals {
	if a.to.Addr == "" {
		return proposals{}
	}
	opening, stop := context.WithTimeout(context.Background(), askAtMost)
	defer stop()
	conn, err := a.to.Connect(opening, nil)
	if err != nil {
		return proposals{}
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), askAtMost)
	defer cancel()
	return ask(ctx, conn)
}

// instances suggests the names and ids of instances. With all, it includes instances that have
// ended.
func (a asker) instances(typed string, all bool) proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) proposals {
		list := listSome(ctx, conn, all)
		p := namesOf(list)
		if typed == "" && len(list) > manyInstances {
			return p
		}
		for _, i := range list {
			help := fmt.Sprintf("%s on %s, %s", i.GetSpec().GetName(), i.GetNodeName(), api.FromInstance(i).Status)
			p.words = append(p.words, proposal{i.GetInstanceId(), help})
		}
		return p
	})
}

// names suggests the names of instances.
func (a asker) names() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) proposals { return namesOf(listSome(ctx, conn, true)) })
}

func namesOf(list []*pb.Instance) (p proposals) {
	count := map[string]int{}
	for _, i := range list {
		count[i.GetSpec().GetName()]++
	}
	for _, name := range slices.Sorted(maps.Keys(count)) {
		help := "1 instance"
		if n := count[name]; n > 1 {
			help = fmt.Sprintf("%d instances", n)
		}
		p.words = append(p.words, proposal{name, help})
	}
	return p
}

// listSome returns the instances that were received before ctx ended.
func listSome(ctx context.Context, conn *grpc.ClientConn, all bool) (list []*pb.Instance) {
	stream, err := pb.NewControlPlaneServiceClient(conn).ListInstances(ctx, &pb.ListInstancesRequest{All: all})
	if err != nil {
		return nil
	}
	for {
		page, err := stream.Recv()
		if err != nil {
			if !errors.Is(err, io.EOF) && len(list) == 0 {
				return nil
			}
			return list
		}
		list = append(list, page.GetInstances()...)
	}
}

// members converts the nodes of the cluster into suggestions.
func (a asker) members(of func(*pb.Member) []proposal) proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewControlPlaneServiceClient(conn).ListMembers(ctx, &pb.ListMembersRequest{})
		if err != nil {
			return p
		}
		for _, m := range resp.GetMembers() {
			p.words = append(p.words, of(m)...)
		}
		slices.SortFunc(p.words, func(a, b proposal) int { return cmp.Compare(a.word, b.word) })
		p.words = slices.CompactFunc(p.words, func(a, b proposal) bool { return a.word == b.word })
		return p
	})
}

func (a asker) nodes() proposals {
	return a.members(func(m *pb.Member) []proposal {
		return []proposal{{m.GetName(), fmt.Sprintf("%s, %s, %d instances", m.GetRole(), m.GetState(), m.GetInstances())}}
	})
}

func (a asker) addresses() proposals {
	return a.members(func(m *pb.Member) []proposal { return []proposal{{m.GetRpcAddr(), m.GetName()}} })
}

func (a asker) labels() proposals {
	return a.members(func(m *pb.Member) (words []proposal) {
		for k, v := range m.GetLabels() {
			words = append(words, proposal{k + "=" + v, "node label"})
		}
		return words
	})
}

func (a asker) modules() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewCatalogServiceClient(conn).ListCatalog(ctx, &pb.ListCatalogRequest{})
		if err != nil {
			return p
		}
		for _, m := range resp.GetModules() {
			module := api.FromModule(m)
			help := fmt.Sprintf("%s, %d live instances", output.Size(module.SizeBytes), module.LiveInstances)
			p.words = append(p.words, proposal{module.ModuleHash, help})
		}
		return p
	})
}

func (a asker) listProviders(of func(*pb.Provider) []proposal) proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewProviderServiceClient(conn).ListProviders(ctx, &pb.ListProvidersRequest{})
		if err != nil {
			return p
		}
		for _, s := range resp.GetProviders() {
			p.words = append(p.words, of(s.GetProvider())...)
		}
		return p
	})
}

func (a asker) providers() proposals {
	return a.listProviders(func(provider *pb.Provider) []proposal {
		return []proposal{{provider.GetProviderId(), provider.GetProviderType()}}
	})
}

func (a asker) secrets() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewSecretServiceClient(conn).ListSecrets(ctx, &pb.ListSecretsRequest{})
		if err != nil {
			return p
		}
		for _, s := range resp.GetSecrets() {
			p.words = append(p.words, proposal{s.GetName(), strings.Join(s.GetUsedBy(), ", ")})
		}
		return p
	})
}

func (a asker) databases(providerID string) proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewDataServiceClient(conn).ListDatabases(ctx, &pb.ListDatabasesRequest{})
		if err != nil {
			return p
		}
		for _, d := range resp.GetDatabases() {
			if d.GetProviderId() == providerID {
				p.words = append(p.words, proposal{d.GetName(), output.Size(d.GetSizeBytes())})
			}
		}
		return p
	})
}

func (a asker) queues() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, _ := pb.NewDataServiceClient(conn).ListQueues(ctx, &pb.ListQueuesRequest{}) // without an answer, there are none
		for _, q := range resp.GetQueues() {
			p.words = append(p.words, proposal{q.GetName(), output.Count(int(q.GetWaiting()), "waiting job")})
		}
		return p
	})
}

func (a asker) routes() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewControlPlaneServiceClient(conn).ListRoutes(ctx, &pb.ListRoutesRequest{})
		if err != nil {
			return p
		}
		for _, r := range api.FromRoutes(resp.GetRoutes()) {
			p.words = append(p.words, proposal{r.Host + r.Path, r.Name})
		}
		return p
	})
}

// grants suggests the next part of ID=PERM[,PERM...].
func (a asker) grants(typed string) proposals {
	id, _, begun := strings.Cut(typed, "=")
	p := a.listProviders(func(provider *pb.Provider) (words []proposal) {
		if !begun {
			return []proposal{{provider.GetProviderId() + "=", provider.GetProviderType()}}
		}
		if provider.GetProviderId() != id {
			return nil
		}
		head := typed[:strings.LastIndexAny(typed, "=,")+1]
		for _, permission := range capability.Permissions(provider.GetProviderType()) {
			words = append(words, proposal{word: head + permission})
		}
		return words
	})
	p.glued = true // another permission may follow
	return p
}

// apps suggests the names of apps.
func (a asker) apps() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewAppServiceClient(conn).ListApps(ctx, &pb.ListAppsRequest{})
		if err != nil {
			return p
		}
		for _, app := range resp.GetApps() {
			p.words = append(p.words, proposal{app.GetName(), fmt.Sprint("release ", app.GetCurrent())})
		}
		return p
	})
}

func (a asker) components() proposals {
	return a.from(func(ctx context.Context, conn *grpc.ClientConn) (p proposals) {
		resp, err := pb.NewAppServiceClient(conn).ListApps(ctx, &pb.ListAppsRequest{Brief: true})
		if err != nil {
			return p
		}
		for _, app := range resp.GetApps() {
			for _, c := range app.GetComponents() {
				p.words = append(p.words, proposal{word: c.GetSpec().GetName()})
			}
		}
		return p
	})
}
