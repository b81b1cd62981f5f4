// Command river measures River on PostgreSQL as the figure queues measures wasmatrix. It prints the
// finished jobs per second, and the median microseconds from an insert to the start.
//
// Its arguments are the URL of an empty database, the number of senders, and the concurrency.
package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

type job struct {
	Sent time.Time `json:"sent,omitzero"`
}

func (job) Kind() string { return "empty" }

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func main() {
	ctx := context.Background()
	senders, concurrency := must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3]))
	pool := must(pgxpool.New(ctx, fmt.Sprintf("%s&pool_max_conns=%d", os.Args[1], senders+10)))
	driver := riverpgxv5.New(pool)
	must(must(rivermigrate.New(driver, &rivermigrate.Config{Logger: slog.New(slog.DiscardHandler)})).
		Migrate(ctx, rivermigrate.DirectionUp, nil))

	var finished atomic.Int64
	waited, workers := make(chan time.Duration, 1), river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, j *river.Job[job]) error {
		if finished.Add(1); !j.Args.Sent.IsZero() {
			waited <- time.Since(j.Args.Sent)
		}
		return nil
	}))
	client := must(river.NewClient(driver, &river.Config{
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: concurrency}}, Workers: workers,
		FetchCooldown: river.FetchCooldownMin, // the default of 100 ms would decide both results
		Logger:        slog.New(slog.DiscardHandler),
	}))
	must(0, client.Start(ctx))

	took := make([]time.Duration, 300)
	for n := range took {
		<-time.After(20 * time.Millisecond)
		must(client.Insert(ctx, job{time.Now()}, nil))
		took[n] = <-waited
	}
	slices.Sort(took)

	var (
		sending sync.WaitGroup
		done    atomic.Bool
	)
	for range senders {
		sending.Go(func() {
			for !done.Load() {
				must(client.Insert(ctx, job{}, nil))
			}
		})
	}
	<-time.After(time.Second)
	before, began := finished.Load(), time.Now()
	<-time.After(5 * time.Second)
	fmt.Println(float64(finished.Load()-before)/time.Since(began).Seconds(), took[len(took)/2].Microseconds())
	done.Store(true)
	sending.Wait()
}
