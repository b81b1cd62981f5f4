//go:build all

package stories

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestTokenOfAnAppReachesNoOther(t *testing.T) {
	t.Parallel()
	c := deployBoard(t, 3)
	rig.WaitReady(t, c.Nodes()...)
	p := project{t, c.Leader(), t.TempDir()}
	p.has("a.js", "export default { fetch: (r, env) => (console.log('asked'), new Response(env.KEY)) }", "live.env", "KEY=mine",
		"migrations/1.sql", "CREATE TABLE t (x);", "wrangler.json",
		`{"name": "shop", "main": "a.js", "d1_databases": [{"binding": "DB"}], "wasmatrix": {"route": "/shop"}}`)
	p.types("wasmatrix token create --app shop --role admin", 1, "an admin manages the whole cluster")
	p.types("wasmatrix token create --app ''", 1, "want the name of an app")
	token := strings.TrimSpace(p.types("wasmatrix token create -q --app shop --app 'pr-*'", 0, ".+"))
	p.types("wasmatrix secret set board.KEY theirs && wasmatrix token ls", 0, `operator of shop, pr-\*`)
	other := p.node.PS()[0].InstanceID
	as := "export WASMATRIX_TOKEN=" + token + " WASMATRIX_ADDR=" + c.Followers()[0].RPC() + "; wasmatrix "

	rig.Wait(t, "the follower to know the token", patience, func() error { return p.command(as + "members").Run() })
	p.types(as+"deploy", 1, "the route /shop, whose host another app serves")
	p.types("wasmatrix deploy --without migrations", 0, "Release 1")
	p.types("echo ';1' >>a.js; "+as+"deploy --env-file live.env", 0, "migration 1.sql … Release 2")
	serves(t, p.node, "/shop", "200 mine")
	prints(t, p.node, "asked", "logs", "shop")
	p.types(as+"logs shop && wasmatrix sql shop 'SELECT count(*) FROM t' && wasmatrix app rollback shop", 0, "asked … Release 3")

	lists := p.types(as+"app ls && wasmatrix ps && wasmatrix secret ls && wasmatrix sql --list && wasmatrix queue ls",
		0, "(?s).*shop.*")
	p.types(as+"app ls", 0, "SURVIVES +HISTORY +BACKUP … BACKUP of shop: the cluster has no continuous backup")
	if strings.Contains(lists, "board") {
		t.Errorf("the lists show another app:\n%s", lists)
	}
	for _, typed := range []string{
		"sql board 'SELECT 1'", "secret set board.KEY x", "app maintenance board on", "inspect " + other,
		"logs " + other, "stop " + other, "run --name shop.more " + greeter, "blob ls board", "queue send board/jobs x", "events",
		"module ls", "routes", "deploy --route /api/posts",
	} {
		p.types(as+typed, 1, "only for the app shop")
	}
	parsed, err := identity.ParseUserToken(token)
	must(t, err)
	conn, err := grpc.NewClient(p.node.RPC(),
		grpc.WithTransportCredentials(credentials.NewTLS(identity.ToCluster(parsed.Authority))))
	must(t, err)
	defer conn.Close()
	signed := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token)
	logs, err := pb.NewControlPlaneServiceClient(conn).FollowLogs(signed, &pb.FollowLogsRequest{Ref: other})
	must(t, err)
	_, err = logs.Recv() // the command line has stopped before this call
	must(t, contains(fmt.Sprint(err), "can't see this instance"))

	page, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.node.HTTP()+"/apps", http.NoBody)
	must(t, err)
	page.Header.Set("Authorization", "Bearer "+token)
	transport := &http.Transport{TLSClientConfig: identity.ToCluster(parsed.Authority), DisableKeepAlives: true}
	must(t, contains(answer(transport.RoundTrip(page)), "only for some apps"))
}

func TestTokenOfAnAppKeepsASecretThatItCannotAdd(t *testing.T) {
	p := newProject(t)
	p.has("public/index.html", "hello", "wasmatrix.yaml",
		"app: shop\ncomponents: {page: {static: public, http: /, basic-auth: '${LOGIN:-login}'}}")
	p.types("wasmatrix secret set login kim:sesame && wasmatrix secret set other kim:sesame && wasmatrix deploy", 0, "Release 1")
	token := p.types("wasmatrix token create -q --app shop", 0, ".+")
	deploy := "WASMATRIX_TOKEN=" + token + " WASMATRIX_ADDR=" + p.node.RPC() + " wasmatrix deploy"
	p.has("public/index.html", "new")
	p.types(deploy, 0, "Release 2")
	for _, name := range []string{"other", "absent"} {
		p.types("LOGIN="+name+" "+deploy, 1, "shop.page adds a secret that this token can't see")
	}
	p.types("LOGIN=shop.absent "+deploy, 1, "shop.absent, which doesn't exist")
	p.types("LOGIN=absent wasmatrix deploy", 1, "absent, which doesn't exist")
}
