package overlay

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

func TestCallsThatOutlastATrialFail(t *testing.T) {
	o, err := Open(t.Context(), Config{App: "shop", Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	store := blobs{overlay: o, providerID: capability.TypeBlob}
	put := func() error {
		_, err := store.Put(t.Context(), "shop", "key", strings.NewReader("text"), capability.PutOptions{})
		return err
	}
	if err := put(); err != nil {
		t.Fatal(err)
	}
	open, err := store.Open(t.Context(), "shop", "key")
	if err != nil {
		t.Fatal(err)
	}
	o.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := (queues{overlay: o}).Claim(ended, capability.QueueName{}, nil); err == nil {
		t.Error("a claim of jobs has succeeded")
	}
	_, readErr := io.ReadAll(open)
	for call, err := range map[string]error{"read": readErr, "put": put()} {
		if err == nil || !strings.Contains(err.Error(), "the trial has ended") {
			t.Errorf("a %s has returned %v", call, err)
		}
	}
}
