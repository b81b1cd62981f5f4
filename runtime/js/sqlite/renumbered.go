package sqlite

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// renumbered is a bit of [native.Run.Warned].
const renumbered = 1 << 63

// WarnIfRenumbered logs once for each script that a statement of D1 or of an object binds another
// of its values than in version 0.4, where $2 was always the second one.
func WarnIfRenumbered(r *native.Run, text string, values int) {
	if values == 0 || r.Warned == nil || r.Stderr == nil || r.Warned.Load()&renumbered != 0 || !strings.ContainsAny(text, "$:@") {
		return
	}
	for name, position := range sqltext.NamedParameters(text, r.Yield) {
		number, err := strconv.Atoi(name[1:])
		if err != nil || name[1] == '0' || number == position || number > values {
			continue
		}
		if r.Warned.Or(renumbered)&renumbered == 0 {
			const shown = 300 // bytes
			fmt.Fprintf(r.Stderr, "Warning: %s gets value %d, as at Cloudflare, but wasmatrix 0.4 gave it value %d; "+
				"if you mean that value, write ?%[3]d in %q\n", name, position, number, sqltext.Redact(text[:min(len(text), shown)]))
		}
		return
	}
}
