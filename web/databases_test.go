package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func someDatabases() []*pb.Database {
	return []*pb.Database{
		{ProviderId: "sql", Name: "blog", SizeBytes: 8192, Transactions: 1},
		{ProviderId: "sql", Name: "shop", SizeBytes: 3 << 20, Transactions: 12345, SlowStatements: []*pb.SlowStatement{{
			Text: "SELECT \"<script>\x1b\u202e\" FROM orders WHERE id IN (" + strings.Repeat("?,", 60) + "?)",
			Took: durationpb.New(250 * time.Millisecond), At: timestamppb.New(noon),
		}}},
	}
}

func TestDatabasesPageShowsSlowStatementsAsText(t *testing.T) {
	base := serve(t, someCluster())
	_, body := get(t, base+"/databases")
	for _, want := range []string{">blog<", ">shop<", "3.0 MiB", "12,345", "250 ms", "&lt;script&gt;", "FROM orders"} {
		if !strings.Contains(body, want) {
			t.Errorf("no %q in %s", want, body)
		}
	}
	if strings.Contains(body, "<script>") || strings.ContainsAny(body, "\x1b\u202e") {
		t.Errorf("a statement is not plain text: %s", body)
	}
	if _, body := get(t, base+"/databases?name=blog"); strings.Contains(body, "shop") || !strings.Contains(body, ">blog<") {
		t.Errorf("the page of one database is %s", body)
	}
}

// manyDatabases returns a cluster in which every tenth of 1,000 databases has used 80 % of its
// quota.
func manyDatabases() *plainCluster {
	c := someCluster()
	c.databases = []*pb.Database{{ProviderId: "sql", Name: "a-unknown", SizeBytes: 1}}
	for n := range 1000 {
		d := &pb.Database{ProviderId: "sql", Name: fmt.Sprintf("tenant-%03d", n), SizeBytes: 79, QuotaBytes: 100}
		if n%10 == 0 {
			d.SizeBytes = 80
		}
		c.databases = append(c.databases, d)
	}
	return c
}

func TestDatabasesPageHasOnePageOfMany(t *testing.T) {
	_, body := get(t, serve(t, manyDatabases())+"/databases?page=2")
	first := fmt.Sprintf(">tenant-%03d<", perPage-1)
	if got := strings.Count(body, ">tenant-"); got != perPage || !strings.Contains(body, first) || !strings.Contains(body, "1,001") {
		t.Errorf("the second page has %d databases: %s", got, body)
	}
}
