package codecache

import (
	"bytes"
	"io"
	"os"
	"testing"
)

func TestFileThatChangesWhileItIsReadGivesNoWrongBytes(t *testing.T) {
	d, content := open(t, t.TempDir()).disk, bytes.Repeat([]byte{7}, 3*pieceBytes)
	for name, changed := range map[string][]byte{"truncated": content[:pieceBytes], "overwritten": make([]byte, len(content))} {
		err := d.write(key{}, bytes.NewReader(content))
		f, ok := d.open(key{})
		if err != nil || !ok || os.WriteFile(d.path(key{}), changed, 0o600) != nil {
			t.Fatal(err, ok)
		}
		defer f.Close()
		if got, err := io.ReadAll(f); err == nil || !bytes.HasPrefix(content, got) {
			t.Errorf("%s: got %d bytes and %v", name, len(got), err)
		}
	}
}
