package main

import (
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// inTurns returns the median result of each subject.
func inTurns[T any](turns int, subjects []T, measure func(T) float64) []float64 {
	results := make([][]float64, len(subjects))
	for range turns {
		for n, s := range subjects {
			results[n] = append(results[n], measure(s))
		}
	}
	var medians []float64
	for _, all := range results {
		slices.Sort(all)
		medians = append(medians, all[turns/2])
	}
	return medians
}

// rateOf returns how many calls per second some clients make in one turn.
func rateOf(b *bench, clients int, turn time.Duration, call func() error) float64 {
	var calls atomic.Int64
	var all errgroup.Group
	began := time.Now()
	for range clients {
		all.Go(func() error {
			for time.Since(began) < turn {
				if err := call(); err != nil {
					return err
				}
				calls.Add(1)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		b.Fatal(err)
	}
	return float64(calls.Load()) / time.Since(began).Seconds()
}
