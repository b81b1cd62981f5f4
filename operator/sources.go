package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
)

// stacksMost limits the size of the goroutine dump. All goroutines are stopped while it is taken,
// for some milliseconds at this size.
const stacksMost = 4 << 20

// ownSources returns the files that depend on no other part of the node.
func (s *Service) ownSources() []Source {
	return []Source{
		{File: "build.txt", Write: s.writeBuild},
		{File: "host.txt", Write: func(_ context.Context, w io.Writer, _ bool) error { return writeHost(w, s.cfg.DataDir) }},
		{File: "raft.txt", Write: s.writeRaft},
		{File: "gossip.txt", Write: s.writeGossip},
		{File: "log.txt", Write: func(_ context.Context, w io.Writer, _ bool) error { return s.cfg.Logging.WriteRecent(w) }},
		{File: "goroutines.txt", Write: writeProfile("goroutine", 1)},
		{File: "stacks.txt", Write: writeStacks},
		{File: "heap.pprof", Write: writeProfile("heap", 0)},
	}
}

func writeProfile(name string, debug int) func(context.Context, io.Writer, bool) error {
	return func(_ context.Context, w io.Writer, _ bool) error { return pprof.Lookup(name).WriteTo(w, debug) }
}

func (s *Service) writeBuild(_ context.Context, w io.Writer, _ bool) error {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return errors.New("the binary has no build information")
	}
	_, err := fmt.Fprintf(w, "version\t%s\n%s", s.cfg.Version, info)
	return err
}

// writeRaft writes this node's Raft state and Raft's own statistics.
func (s *Service) writeRaft(_ context.Context, w io.Writer, _ bool) error {
	if _, err := fmt.Fprintln(w, protojson.Format(s.state())); err != nil {
		return err
	}
	stats := s.cluster.RaftStats()
	for _, key := range slices.Sorted(maps.Keys(stats)) {
		if _, err := fmt.Fprintf(w, "%s\t%s\n", key, stats[key]); err != nil {
			return err
		}
	}
	return nil
}

// writeGossip writes the members as this node sees them.
func (s *Service) writeGossip(_ context.Context, w io.Writer, _ bool) error {
	for _, m := range s.cluster.Members() {
		if _, err := fmt.Fprintf(w, "%+v\n", m); err != nil {
			return err
		}
	}
	return nil
}

// writeStacks writes the stack of each goroutine, up to stacksMost bytes.
func writeStacks(_ context.Context, w io.Writer, _ bool) error {
	stacks := make([]byte, stacksMost)
	n := runtime.Stack(stacks, true)
	_, err := w.Write(stacks[:n])
	if err == nil && n == len(stacks) {
		err = fmt.Errorf("truncated after %d bytes; goroutines.txt lists all goroutines in groups", n)
	}
	return err
}

// cpuProfile returns a source that records a CPU profile.
func cpuProfile(d time.Duration) Source {
	return Source{File: "cpu.pprof", Write: func(ctx context.Context, w io.Writer, _ bool) error {
		if err := pprof.StartCPUProfile(w); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}}
}
