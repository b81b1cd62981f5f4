package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// edit replaces each match of a pattern in a file of the engine. There must be so many.
type edit struct {
	file                 string
	matches              int
	pattern, replacement string
}

// edits give the results of V8, or keep the results and the speed that scripts got from our
// releases. runtime/js/testdata/engine.js tests the results.
var edits = []edit{
	// An error's stack is its own property, as in V8. With the engine's accessor, a stack that a
	// script has changed appears in JSON, and a deleted one stays.
	{"quickjs.c", 1, `(has_filter_func)(\W+Error.captureStackTrace)`, "$1 || can_store_error_stack(error_obj)$2"},
	{"quickjs.c", 1, `.*"stack", js_error_get_stack.*`, ""},
	// Scripts can catch "out of memory". The engine would skip their finally blocks, and never
	// settle the promise of an async function.
	{"quickjs.c", 1, `(is_uncatchable_error =) flag`, "$1 false"},
	// An array's length can fail to be added. The engine would write to address 0.
	{"quickjs.c", 1, `JS_PROP_WRITABLE \| JS_PROP_LENGTH\);`,
		"$0 if (!pr) { sh = p->shape; js_free(ctx, p->prop); js_free(ctx, p); goto fail; }"},
	// A string would never be freed if its conversion to UTF-8 fails.
	{"quickjs.c", 1, `return \(const char \*\)str8\(str_new\);\s+fail:`, "$0 JS_FreeValue(ctx, val);"},
	// A class can have private members although its base class freezes the object.
	{"quickjs.c", 2, `!p1?->extensible(\W+(JS_FreeAtom.*\s+)?JS_ThrowTypeError\(ctx, "object is not ext)`, "false$1"},
	// take and drop accept limits above 2^53.
	{"quickjs.c", 1, `(dlimit > MAX_SAFE_INTEGER\W+)goto range_error`, "${1}dlimit = INFINITY"},
	// sort always passes the later element first, as V8 does. That decides the result of a comparator
	// that never returns 0.
	{"quickjs.c", 1, `if \(psc->has_method\) {`,
		"$0 if (ap->pos <= bp->pos) return ap->pos == bp->pos ? 0 : -js_array_cmp_generic(b, a, opaque);"},
	// 0000-00-00 and 2024-02-32 are invalid. The engine would read the bad number as the year.
	{"quickjs.c", 1, `if \(val < 1 \|\| val > 31\) {`, "$0 if (has_year) return false;"},
	// The last arena of a size stays, or a loop with a temporary value would create one each time.
	{"quickjs.c", 1, `ar->n_used_blocks == 0`, "$0 && ar->free_link.next != ar->free_link.prev"},
	// See c/engine.c.
	{"quickjs.c", 1, `str = js_malloc_rt(\(.*max_len.*\));`, "$0 if (unlikely(!str)) str = retry_string$1;"},
	{"quickjs.c", 1, `(abuf->data =) js_mallocz(\(ctx, max_int\(len, 1\)\))`, "$1 allocate_buffer$2"},
	{"quickjs.c", 1, `pc = b->byte_code_buf \+ pos;\s+goto restart;`, "exception_caught(); $0"},
	// See c/lastmatch.c.
	{"quickjs.c", 1, `(ret = obj;)(\s+obj = JS_UNDEFINED;\s+fail:\s+JS_FreeAtom\(ctx, group_name)`,
		"$1 record_match(ctx, this_val, ret);$2"},
	// See c/short.h.
	{"quickjs.c", 1, `JSRuntimeFinalizerState \*finalizers;`, "$0 Caches caches;"},
	// See c/await.c.
	{"quickjs.c", 1, `emit_op\(s, OP_for_await_of_start\);`, "emit_await_loop_start(s);"},
	{"quickjs.c", 1, `(?s)/. call the next method .{1,400}OP_iterator_get_value_done\);`,
		"emit_await_loop_step(s, label_next, label_break);"},
	{"quickjs.c", 1, `(?s)(resolve_reject\[1\] =) JS_UNDEFINED;(\s+res =) (perform_promise_then\(ctx, value_wrapper_promise.*?;)`,
		"$1 done || magic == GEN_MAGIC_RETURN ? JS_UNDEFINED : new_closer(ctx, s->sync_iter);" +
			"$2 JS_IsException(resolve_reject[1]) ? -1 : $3 JS_FreeValue(ctx, resolve_reject[1]);"},
	// With the flag v, - and :: are reserved only in a class.
	{"libregexp.c", 2, `if \((s->unicode_sets( && p\[1\] == c)?\) {\W+(forbidden double|invalid characters))`, "if (inclass && $1"},
	// See c/regexp.c.
	{"libregexp.c", 2, `CHECK_STACK_SPACE\(3\);\s+.*pc1;`, "PUSH_TO_SERIES $0"},
	{"libregexp.c", 1, `(?s)no_match:.*?sp -= 2;\s+}`, "$0 POP_FROM_SERIES"},
	{"libregexp.c", 1, `SAVE_CAPTURE_CHECK.*\s+if \(val2 > limit`, "if (MUST_COUNT) $0"},
}

func (e edit) apply(dir string) error {
	path, pattern := filepath.Join(dir, e.file), regexp.MustCompile(e.pattern)
	source, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if n := len(pattern.FindAllIndex(source, -1)); n != e.matches {
		return fmt.Errorf("%s has %d matches of %s instead of %d: adapt the edit to this version", e.file, n, pattern, e.matches)
	}
	return os.WriteFile(path, pattern.ReplaceAll(source, []byte(e.replacement)), 0o600)
}
