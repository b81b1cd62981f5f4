package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"
)

// JSON prints a value as indented JSON.
func JSON(w io.Writer, v any) error { return writeJSON(w, v, "  ") }

// JSONLine prints one object on one line.
func JSONLine(w io.Writer, v any) error { return writeJSON(w, v, "") }

// terminalControls matches control characters that encoding/json doesn't escape, although some
// terminals obey them.
var terminalControls = regexp.MustCompile(`[\x7f-\x{9f}]`)

func writeJSON(w io.Writer, v any, indent string) error {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	if err := encoder.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(terminalControls.ReplaceAllFunc(b.Bytes(), func(c []byte) []byte {
		r, _ := utf8.DecodeRune(c)
		return fmt.Appendf(nil, `\u%04x`, r)
	}))
	return err
}
