// QuickJS-NG, in the shape that package runtime/js/quickjs expects.
#include "quickjs.h"
#include "short.h"

struct JSObject;
struct JSShape;
struct JSProperty;
struct JSParseState;

// The node changes these functions, so each call must reach them with the declared parameters.
#define CHANGED __attribute__((noinline, used))
CHANGED int JS_EnqueueJob(JSContext *, JSJobFunc *, int, JSValue *);
CHANGED static int perform_promise_then(JSContext *, JSValue, JSValue *, JSValue *);
CHANGED static JSValue js_compile_regexp(JSContext *, JSValue, JSValue);
CHANGED static JSValue JS_NewObjectFromShape(JSContext *, struct JSShape *, JSClassID, struct JSProperty *);
CHANGED static int expand_fast_array(JSContext *, struct JSObject *, uint32_t);

// Strings take this way only after a failure, so that the usual way stays inlined.
CHANGED static void *retry_string(JSRuntime *rt, size_t size) { return js_malloc_rt(rt, size); }

// The rest of the constructor may call the script, whose allocations must not collect.
CHANGED static void *allocate_buffer(JSContext *ctx, size_t size) { return js_mallocz(ctx, size); }

// The node may collect here. The compiler must not assume that nothing happens.
CHANGED static void exception_caught(void) { __asm__ volatile("" ::: "memory"); }

static void emit_await_loop_start(struct JSParseState *);
static void emit_await_loop_step(struct JSParseState *, int, int);
static JSValue new_closer(JSContext *, JSValueConst);
static void record_match(JSContext *, JSValueConst, JSValueConst);

#include "quickjs.c"

#include "await.c"
#include "lastmatch.c"

// Other short paths use these three.
#include "short/arrays.c"
#include "short/keys.c"
#include "short/properties.c"

#include "short/blocks.c"
#include "short/calls.c"
#include "short/closures.c"
#include "short/conditions.c"
#include "short/json.c"
#include "short/matches.c"
#include "short/numbers.c"
#include "short/release.c"
#include "short/shapes.c"
#include "short/strings.c"

#if defined(__wasm__) && defined(NDEBUG) // the tests also compile this file in other ways

// version.go and collect.go have these numbers.
_Static_assert(QJS_VERSION_MINOR == 18, "Name");
_Static_assert(offsetof(JSRuntime, malloc_state.malloc_size) == 24, "allocatedAt");
_Static_assert(offsetof(JSRuntime, in_out_of_memory) == 704, "throwingAt");
_Static_assert(offsetof(JSRuntime, in_build_stack_trace) == 705, "throwingAt");
_Static_assert(sizeof(JSString) == 16, "charactersAt");

// The keys of hash tables come from the node, which writes them to seedAt of engine.go.
int getentropy(void *to, size_t size) {
    memcpy(to, (const void *)256, size);
    return 0;
}

// The node puts its own import in the place of this one.
__attribute__((import_module("wasi_snapshot_preview1"), import_name("path_rename"))) int host(int, int, int, int, int, int);
__attribute__((export_name("keep_import"))) int keep_import(void) { return host(0, 0, 0, 0, 0, 0); }

#endif
