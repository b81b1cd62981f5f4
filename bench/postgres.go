package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// postgres is the peer of the replicated databases. Its clients are native code with prepared
// statements and without TLS, which is the fastest that programs usually get.
type postgres struct {
	b   *bench
	url string
}

// item is as long as the values of testdata/querier.c.
var item = [][]byte{[]byte(strings.Repeat("x", 255))}

// connectPostgres starts PostgreSQL with its defaults and an empty table.
func connectPostgres(b *bench) postgres {
	server := sqlserver.Postgres(b)
	server.CreateDatabase(database)
	p := postgres{b, server.URL(database) + "?sslmode=disable"}
	p.must(p.connect("CREATE TABLE items (id bigserial PRIMARY KEY, v text)").run(nil))
	return p
}

// prepared is a connection with one prepared statement.
type prepared struct{ *pgconn.PgConn }

func (p postgres) connect(statement string) prepared {
	conn, err := pgconn.Connect(context.Background(), p.url)
	p.must(err)
	p.b.Cleanup(func() { _ = conn.Close(context.Background()) })
	_, err = conn.Prepare(context.Background(), "one", statement, nil)
	p.must(err)
	return prepared{conn}
}

func (c prepared) run(args [][]byte) error {
	result := c.ExecPrepared(context.Background(), "one", args, nil, nil).Read()
	if result.Err == nil && result.CommandTag.Select() && len(result.Rows) != 1 {
		return errors.New("PostgreSQL has found no row")
	}
	return result.Err
}

// repeat runs the statement for loadSeconds, and returns how long it took each time.
func (c prepared) repeat(args func() [][]byte) (took []time.Duration, err error) {
	for until := time.Now().Add(loadSeconds * time.Second); err == nil && time.Now().Before(until); {
		began := time.Now()
		err = c.run(args())
		took = append(took, time.Since(began))
	}
	return took, err
}

// selects returns the median time of a select by key.
func (p postgres) selects() time.Duration {
	took, err := p.connect("SELECT v FROM items WHERE id = $1").repeat(func() [][]byte {
		return [][]byte{strconv.AppendInt(nil, 1+rand.Int64N(itemRows), 10)}
	})
	p.must(err)
	return quantile(took, 0.5)
}

const insertItem = "INSERT INTO items (v) VALUES ($1)"

// inserts returns the times of all inserts of some clients.
func (p postgres) inserts(clients int) []time.Duration {
	conns, took, errs := make([]prepared, clients), make([][]time.Duration, clients), make([]error, clients)
	for n := range conns {
		conns[n] = p.connect(insertItem)
	}
	var all sync.WaitGroup
	for n, c := range conns {
		all.Go(func() { took[n], errs[n] = c.repeat(func() [][]byte { return item }) })
	}
	all.Wait()
	p.must(errors.Join(errs...))
	return slices.Concat(took...)
}

// bulk returns the time of a transaction that inserts itemRows rows, one per statement.
func (p postgres) bulk() time.Duration {
	c, began := p.connect(insertItem), time.Now()
	p.must(c.Exec(context.Background(), "BEGIN").Close())
	for range itemRows {
		p.must(c.run(item))
	}
	p.must(c.Exec(context.Background(), "COMMIT").Close())
	return time.Since(began)
}

func (p postgres) must(err error) {
	if err != nil {
		p.b.Fatal(err)
	}
}
