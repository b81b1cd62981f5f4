package agent

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

func TestExecOutputIsWholeAlthoughAnswersGetLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at, want := newAttachment(ram.New(0), "a"), make([]byte, 5*execBytes+1)
		rand.Read(want)
		go func() {
			for _, stream := range []byte{streamStdout, streamStderr} {
				if _, err := (attachedWriter{to: at, stream: stream}).Write(want); err != nil {
					t.Error(err)
				}
			}
			at.finish(&pb.ExecEnd{})
		}()
		got, call := map[string][]byte{}, &pb.ContinueExecRequest{}
		for resp := new(pb.ContinueExecResponse); resp.GetEnd() == nil; {
			at.exchange(t.Context(), call)
			at.exchange(t.Context(), &pb.ContinueExecRequest{Input: &pb.ExecInput{}}) // the first call, late
			if synctest.Wait(); at.size > execBytes {
				t.Fatalf("the node holds %d bytes", at.size)
			}
			resp = at.exchange(t.Context(), call)
			for _, part := range resp.GetOutput() {
				got[part.GetStream()] = append(got[part.GetStream()], part.GetData()...)
				call.Received += uint64(len(part.GetData()))
			}
		}
		if !bytes.Equal(got["stdout"], want) || !bytes.Equal(got["stderr"], want) {
			t.Errorf("got %d and %d bytes that differ from the %d written", len(got["stdout"]), len(got["stderr"]), len(want))
		}
	})
}

func TestExecIsStoppedWhenItsCallerHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at, stopped := newAttachment(ram.New(0), "a"), make(chan error, 1)
		go at.watchCaller(t.Context(), func(err error) { stopped <- err })
		var last time.Time
		for range 3 {
			time.Sleep(callerWithin - time.Second)
			last = time.Now()
			at.exchange(t.Context(), &pb.ContinueExecRequest{})
		}
		if err := <-stopped; !errors.Is(err, errNoCaller) || time.Since(last) != callerWithin {
			t.Errorf("%s after the last call: %v", time.Since(last), err)
		}
	})
}

func TestExecInputGoesOnAfterASelfRestart(t *testing.T) {
	at := newAttachment(ram.New(0), "a")
	at.accept(&pb.ContinueExecRequest{Input: &pb.ExecInput{Stdin: []byte("onetwo")}})
	for _, want := range []string{"one", "two", ""} {
		var s wasm.Spec
		at.connect(t.Context(), &s)
		if got, err := io.ReadAll(io.LimitReader(s.Stdin, 3)); string(got) != want || err != nil {
			t.Errorf("read %q, %v, want %q", got, err, want)
		}
	}
}
