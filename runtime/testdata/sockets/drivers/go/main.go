// Uses PostgreSQL and Redis with their usual drivers.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmnet"
)

func main() {
	ctx, dialer := context.Background(), wasmnet.Dialer("tcp")
	config, err := pgxpool.ParseConfig(os.Getenv("POSTGRES"))
	check(err)
	config.ConnConfig.DialFunc, config.ConnConfig.LookupFunc = dialer.DialContext, dialer.LookupHost
	pool, err := pgxpool.NewWithConfig(ctx, config)
	check(err)
	var text string
	check(pool.QueryRow(ctx, "SELECT repeat($1, 500000)", "ab").Scan(&text))
	fmt.Println("pgx", len(text))

	options, err := redis.ParseURL(os.Getenv("REDIS"))
	check(err)
	options.Dialer = dialer.DialContext
	client := redis.NewClient(options)
	check(client.Set(ctx, "go", text, 0).Err())
	fmt.Println("go-redis", len(client.Get(ctx, "go").Val()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
