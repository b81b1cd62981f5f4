package output

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// progressOn returns the progress of a command whose stderr is w.
func progressOn(w Screen, json bool) *Progress {
	return IO{Err: w, JSON: json}.Progress()
}

func TestQuickOperationShowsNoProgress(t *testing.T) {
	t.Setenv("TERM", "xterm")
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := progressOn(Screen{Writer: &out, Width: 80}, false)
		for n := range 10 {
			p.Show("%d of 10", n)
			time.Sleep(progressAfter / 11)
		}
		p.End()
		if out.Len() > 0 {
			t.Errorf("printed %q", out.String())
		}
	})
}

func TestProgressIsOneLineThatDisappears(t *testing.T) {
	t.Setenv("TERM", "xterm")
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		p := progressOn(Screen{Writer: &out, Width: 12}, false)
		for n := range 1000 {
			p.Show("pushing %d\nof 1000", n)
			time.Sleep(time.Millisecond)
		}
		p.End()
		p.Show("more")
		lines := strings.Split(out.String(), "\r")
		if last := lines[len(lines)-1]; last != "\x1b[K" || lines[1] != "pushing 30…\x1b[K" || strings.Contains(out.String(), "\n") {
			t.Errorf("printed %q", out.String())
		}
		if most := int((time.Second-progressAfter)/progressEvery) + 2; len(lines) > most+1 {
			t.Errorf("printed %d updates in a second", len(lines)-1)
		}
	})
}

func TestProgressIsShownOnlyOnATerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		for _, p := range []*Progress{progressOn(Screen{Writer: &out}, false), progressOn(Screen{Writer: &out, Width: 80}, true)} {
			time.Sleep(time.Second)
			p.Show("1 of 2")
			p.End()
		}
		if out.Len() > 0 {
			t.Errorf("printed %q", out.String())
		}
	})
}
