// This server uses pgx without our SDK.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"

	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	if err == nil {
		err = pool.Ping(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		var sum, backend int
		if err := pool.QueryRow(r.Context(), "SELECT $1::int + 2, pg_backend_pid()", 40).Scan(&sum, &backend); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintf(w, "%d from %d", sum, backend)
	})
	log.Fatal(http.ListenAndServe(":"+os.Getenv("PORT"), nil))
}
