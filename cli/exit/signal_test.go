package exit

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
)

func TestFirstSignalLeavesTheClusterAndSecondExits(t *testing.T) {
	exited := make(chan int, 1)
	ctx, stop := UntilSignal(t.Context(), func(code int) { exited <- code })
	defer stop()
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if err := self.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
	if !errors.Is(context.Cause(ctx), errSignal) {
		t.Errorf("the cause is %v", context.Cause(ctx))
	}
	if err := self.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := <-exited; code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
}
