package rpc

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
)

func TestSocketWorksBelowAnyDataDirectory(t *testing.T) {
	tooLongForKernel := strings.Repeat(strings.Repeat("x", 50)+"/", 4)
	for _, name := range []string{"", tooLongForKernel, "C#", "why?", "100% ä"} {
		dir := filepath.Join(t.TempDir(), name)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		path := SocketPath(dir)
		if Listens(SocketScheme + path) {
			t.Error("a socket that doesn't exist can be opened")
		}
		for range 2 { // the second time, there is one that a crashed process left
			ln, err := ListenSocket(path)
			if err != nil {
				t.Fatal(err)
			}
			server := NewServer(ServerConfig{})
			served := make(chan error, 1)
			go func() { served <- server.Serve(ln) }()
			if err := healthy(t.Context(), dial(t, SocketScheme+path)); err != nil && CodeOf(err) == CommunicationFailure {
				t.Errorf("%s: %v", path, err)
			}
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("%v, %v", info, err)
			}
			server.Stop()
			if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
				t.Error(err)
			}
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if Listens(SocketScheme + path) {
				t.Error("a socket without a process can be opened")
			}
		}
	}
}
