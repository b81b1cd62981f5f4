package preview1

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestProcessCanEndAMappingButMakeNoUnknownRequest(t *testing.T) {
	g := New(Config{Files: files.New(files.Config{}), IsProcess: true})
	for kind, want := range map[uint64]error{requestUnmap: nil, requestUnmap + 1: errInvalid} {
		c := &call{Guest: g, memory: newMemory(t), args: []uint64{3, 0, 0, kind}}
		if err := request(c); err != want { //nolint:errorlint // codes aren't wrapped
			t.Errorf("the request %d gives %v", kind, err)
		}
	}
}
