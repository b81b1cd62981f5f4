//go:build all

package agent

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// packed returns a packed directory with one file.
func packed(t *testing.T) []byte {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	var to bytes.Buffer
	if _, err := new(files.Packing).Pack(&to, dir, 1<<20); err != nil {
		t.Fatal(err)
	}
	return to.Bytes()
}

func withFiles(s *pb.InstanceSpec, hashes ...string) *pb.InstanceSpec {
	for _, hash := range hashes {
		s.Files = append(s.Files, &pb.FileMount{Path: "/", FilesHash: hash})
	}
	return s
}

func TestInstancesShareFetchedFiles(t *testing.T) {
	source := newHost(t, "source", nil, nil)
	module, archive := source.push(actor(t)), source.push(packed(t))
	h := newHost(t, "host", nil, nil)
	from := &pb.ModuleSource{NodeId: "source", RpcAddr: source.addr}
	ids := []string{newID(), newID()}
	for _, id := range ids {
		if _, err := h.start(withFiles(spec(module, "sleep", "1000000"), archive, archive), id, 1, from); err != nil {
			t.Fatal(err)
		}
	}
	used := func(wantUsers, wantArchives int) error {
		h.Agent.modules.images.mu.Lock()
		defer h.Agent.modules.images.mu.Unlock()
		users := 0
		for _, i := range h.Agent.modules.images.open {
			users += i.users
		}
		if users != wantUsers || len(h.Agent.modules.images.open) != wantArchives {
			return fmt.Errorf("%d users of %d open archives", users, len(h.Agent.modules.images.open))
		}
		return nil
	}
	if err := used(4, 1); err != nil {
		t.Error(err)
	}
	if _, err := h.modules.DropModule(t.Context(), &pb.DropModuleRequest{Fence: fence, ModuleHash: archive}); err == nil {
		t.Error("files in use were deleted")
	}
	for _, id := range ids {
		h.stopOne(id, false)
	}
	eventually(t, "the files to be closed", func() error { return used(0, 0) })
}

func TestDamagedFilesAreFetchedAgain(t *testing.T) {
	source := newHost(t, "source", nil, nil)
	image := packed(t) // only once: it contains the time
	module, archive := source.push(actor(t)), source.push(image)
	h := newHost(t, "host", nil, nil)
	h.push(image)
	h.damage(archive)
	from := &pb.ModuleSource{NodeId: "source", RpcAddr: source.addr}
	if _, err := h.start(withFiles(spec(module, "sleep", "1000000"), archive), newID(), 1, from); err != nil {
		t.Fatal(err)
	}
}

func TestOtherFilesCanNotBeMounted(t *testing.T) {
	h := newHost(t, "host", nil, nil)
	module := h.push(actor(t))
	_, err := h.start(withFiles(spec(module, "sleep", "1000000"), module), newID(), 1)
	if rpc.CodeOf(err) != rpc.InvalidRequest || !strings.Contains(err.Error(), "--files") {
		t.Errorf("a module as files: %v", err)
	}
	broken := packed(t)
	copy(broken[148:], "zzzzzzzz") // the checksum of the first header
	_, err = h.start(withFiles(spec(module), h.push(broken)), newID(), 1)
	if rpc.CodeOf(err) != rpc.InvalidRequest {
		t.Errorf("a broken archive: %v", err)
	}
	if _, err = h.start(withFiles(spec(module), hashOf(nil)), newID(), 1); rpc.CodeOf(err) != rpc.ModuleNotFound {
		t.Errorf("missing files: %v", err)
	}
}
