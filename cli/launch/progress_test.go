package launch

import (
	"io"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestStartsAreCountedOnce(t *testing.T) {
	p := &startProgress{
		Progress: output.IO{Err: io.Discard}.Progress(), crashed: map[string]bool{},
		started: map[string]bool{"a": false, "b": false, "c": false},
	}
	for _, word := range strings.Fields("a:started x:started a:crashed a:restarted a:crashed a:started b:started b:stopped") {
		id, kind, _ := strings.Cut(word, ":")
		p.heard(&pb.Event{InstanceId: id, Type: "instance." + kind})
	}
	p.fail(1)
	if got, want := p.textLocked(), "started 2 of 3, 1 failed, 1 crashed"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
