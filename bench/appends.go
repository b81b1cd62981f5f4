package main

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// appendToLogs measures what a node writes while its process appends five lines of 100 bytes a
// second to a file in a volume.
func appendToLogs(b *bench) {
	const lines, large = 5, 64<<20 + 700<<10
	c, backup := b.formed(1), b.TempDir()
	n := c.Any()
	n.Run("--name", "logger", "--http", "/", "--process", "--volume", "/data", "--timeout", "5m",
		filepath.Join(b.root, "bench", "testdata", "logger.js"))
	post := func(format string, args ...any) error {
		resp, err := http.Post("http://"+n.IP+":8080"+fmt.Sprintf(format, args...), "", nil)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		return rig.Want("status", resp.StatusCode, http.StatusOK)
	}
	rig.Wait(b, "the large log", startPatience, func() error { return post("/fill/large/%d", large) })
	measure := func(what string, most float64, each func() error) written {
		before, began := writtenBy(b, n, backup), time.Now()
		for tick := time.Tick(time.Second / lines); time.Since(began) < 30*time.Second; <-tick {
			if err := each(); err != nil {
				b.Fatal(err)
			}
		}
		rates := writtenBy(b, n, backup).since(before, time.Since(began))
		report(b, what+": written to the disk", rates.disk, most, "kB/s")
		report(b, what+": passed to write calls", rates.calls, most, "kB/s")
		return rates
	}
	logTo := func(file string, perSecond int) {
		if err := post("/log/%s/%d", file, perSecond); err != nil {
			b.Fatal(err)
		}
	}
	wait := func() error { return nil }

	logTo("new", lines)
	measure("a new log", 50, wait)
	logTo("large", 0)
	measure("a log of 65 MiB, with a POST that waits for each line", 0, func() error { return post("/append/large") })
	logTo("large", lines)
	measure("a log of 65 MiB", 50, wait)
	startBackup(b, c, "file://"+backup)
	rates := measure("the same, with a backup on the same disk", 0, wait)
	report(b, "growth of that backup, which gets the records of the history", rates.backup, 2, "kB/s")
}

// written counts bytes.
type written struct{ disk, calls, backup float64 }

// since returns the kilobytes per second after an earlier count.
func (w written) since(before written, passed time.Duration) written {
	unit := 1000 * passed.Seconds()
	return written{(w.disk - before.disk) / unit, (w.calls - before.calls) / unit, (w.backup - before.backup) / unit}
}

func writtenBy(b *bench, n *rig.Node, backup string) written {
	counter := func(name string) float64 {
		value, err := strconv.ParseFloat(procValue(fmt.Sprintf("/proc/%d/io", n.PID()), name), 64)
		if err != nil {
			b.Fatalf("read what the node has written, which needs Linux: %v", err)
		}
		return value
	}
	return written{disk: counter("write_bytes"), calls: counter("wchar"), backup: float64(sizeOf(b, backup))}
}
