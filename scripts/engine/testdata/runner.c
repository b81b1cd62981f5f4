// Usage: runner FAILURES < PROGRAMS
//
// Runs each program in a new runtime, and prints what it notes. Each ends with a zero byte. Then it
// runs the program FAILURES more times, and lets another allocation of a short path fail each time.

// The engine ignores many failures of its own, so only those in a hook can be judged. That includes
// failures to add a property, which are only checked for errors of memory.
typedef enum { IN_ENGINE, IN_HOOK, IN_LENIENT_HOOK } Place;
static Place place;

static void leave(Place *outer) { place = *outer; }

// Sets the place for the rest of a block. short_test.go puts this into each hook.
#define ENTER(inner)                                    \
    Place outer __attribute__((cleanup(leave))) = place; \
    place = inner;

#define MISSES_BEFORE_CACHING 10
#include "../c/engine.c"

static struct {
    char *text;
    size_t length, capacity;
} notes;

static struct {
    bool counting, lenient;
    unsigned count, failing; // the number of the one that fails, or 0
} allocations;

//@ js_malloc_rt 49bf23
//@     if (allocation_fails()) return NULL;
//@ js_calloc_rt e39c1d
//@     if (allocation_fails()) return NULL;
//@ js_realloc_rt 69323c
//@     if (ptr && size && allocation_fails()) return NULL;
//@ JS_CallInternal d34406
//@     ENTER(IN_ENGINE)
//@ build_backtrace 8c20b4
//@     ENTER(IN_ENGINE)
static bool allocation_fails(void) {
    if (!allocations.counting || place == IN_ENGINE || ++allocations.count != allocations.failing)
        return false;
    allocations.lenient = place == IN_LENIENT_HOOK;
    return true;
}

static void print(const char *format, ...) {
    if (notes.capacity - notes.length < 256) {
        notes.capacity = 2 * notes.capacity + 4096;
        notes.text = (realloc)(notes.text, notes.capacity); // the engine has a macro of that name
    }
    va_list args;
    va_start(args, format);
    notes.length += vsnprintf(notes.text + notes.length, 256, format, args);
    va_end(args);
}

// Prints the start of a string, and a hash of all of it.
static void print_string(JSValueConst text) {
    uint32_t length = IS(STRING, text) ? AS_STRING(text)->len : JS_VALUE_GET_STRING_ROPE(text)->len, hash = 0;
    for (uint32_t n = 0; n < length; n++) {
        int c = string_rope_get(text, n);
        hash = hash * 31 + c;
        if (n < 60)
            print(c >= ' ' && c < 127 ? "%c" : "\\u%04x", c);
    }
    if (length > 60)
        print("…%u:%x", length, hash);
}

static void print_value(JSContext *ctx, JSValueConst value, int depth);

// Prints an object from its structures, so that neither the script nor a short path takes part.
static void print_object(JSContext *ctx, JSObject *object, int depth) {
    JSObject *prototype = object->shape->proto;
    print("<%d%s%s%s>", object->class_id, object->extensible ? "" : " closed", object->is_constructor ? " new" : "",
          !prototype ? " bare" : prototype == AS_OBJECT(ctx->class_proto[object->class_id]) ? "" : " derived");
    if (depth == 0 || object->class_id == JS_CLASS_C_FUNCTION)
        return;
    print("{");
    for (uint32_t n = 0; IS_DENSE_ARRAY(object) && n < min_uint32(object->u.array.count, 100); n++) {
        print_value(ctx, object->u.array.u.values[n], depth - 1);
        print(",");
    }
    for (int n = 0; n < object->shape->prop_count; n++) {
        JSShapeProperty *entry = &get_shape_prop(object->shape)[n];
        char name[ATOM_GET_STR_BUF_SIZE];
        if (entry->atom == JS_ATOM_NULL)
            continue;
        print("%s/%d:", JS_AtomGetStr(ctx, name, sizeof name, entry->atom), entry->flags);
        if (!(entry->flags & JS_PROP_TMASK))
            print_value(ctx, object->prop[n].u.value, depth - 1);
        print(",");
    }
    print("}");
}

static void print_value(JSContext *ctx, JSValueConst value, int depth) {
    double number;
    if (JS_IsString(value))
        print_string(value);
    else if (JS_IsObject(value))
        print_object(ctx, AS_OBJECT(value), depth);
    else if (js_arith_to_float64(value, &number))
        print("#%a", isnan(number) ? NAN : number);
    else
        print("(%d %d)", JS_VALUE_GET_TAG(value), JS_VALUE_HAS_REF_COUNT(value) ? 0 : AS_INT(value));
}

enum { NOTE, RESULT, THROWN };

// note(...values) prints a line, and result(...values) one that ends a statement.
static JSValue note(JSContext *ctx, JSValueConst self, int count, JSValueConst *values, int kind) {
    print(kind == NOTE ? "-" : kind == RESULT ? "=" : "=!");
    for (int n = 0; n < count; n++) {
        print(" ");
        print_value(ctx, values[n], 3);
    }
    print(JS_HasException(ctx) ? " ignoring an exception\n" : "\n");
    return count > 0 ? js_dup(values[0]) : JS_UNDEFINED;
}

static bool is_internal_error(JSRuntime *rt, JSValueConst value) {
    struct list_head *link;
    list_for_each(link, &rt->context_list) {
        JSValue prototype = list_entry(link, JSContext, link)->native_error_proto[JS_INTERNAL_ERROR];
        if (JS_IsObject(value) && AS_OBJECT(value)->shape->proto == AS_OBJECT(prototype))
            return true;
    }
    return false;
}

// thrown(error) ends a statement, too. If the heap is full, the engine may throw null.
static JSValue thrown(JSContext *ctx, JSValueConst self, int count, JSValueConst *args) {
    if (!JS_IsNull(args[0]) && !is_internal_error(ctx->rt, args[0]))
        return note(ctx, self, 1, args, THROWN);
    print("=! out of memory\n");
    return JS_UNDEFINED;
}

static JSValue collect(JSContext *ctx, JSValueConst self, int count, JSValueConst *args) {
    JS_RunGC(ctx->rt);
    return JS_UNDEFINED;
}

static JSValue last_match_of(JSContext *ctx, JSValueConst self, int count, JSValueConst *args) {
    return js_dup(LAST_MATCH);
}

// Returns the global object of another realm.
static JSValue new_realm(JSContext *ctx, JSValueConst self, int count, JSValueConst *args) {
    ENTER(IN_ENGINE)
    JSContext *realm = JS_NewContext(ctx->rt);
    JSValue global = JS_GetGlobalObject(realm);
    JS_FreeContext(realm);
    return global;
}

static const JSCFunctionListEntry globals[] = {
    JS_CFUNC_MAGIC_DEF("note", 0, note, NOTE),   JS_CFUNC_MAGIC_DEF("result", 0, note, RESULT), JS_CFUNC_DEF("gc", 0, collect),
    JS_CFUNC_DEF("lastMatch", 0, last_match_of), JS_CFUNC_DEF("newRealm", 0, new_realm),   JS_CFUNC_DEF("thrown", 1, thrown),
};

// Runs a program, and returns its notes.
static char *run(const char *source, unsigned failing) {
    JSRuntime *rt = JS_NewRuntime();
    JS_SetGCThreshold(rt, -1);
    JS_SetMemoryLimit(rt, 8 << 20); // replace never ends if a program lies about the flag g
    JSContext *ctx = JS_NewContext(rt);
    JS_SetPropertyFunctionList(ctx, ctx->global_obj, globals, countof(globals));
    for (int n = 0; n < countof(globals); n++) // they are created at their first use
        JS_FreeValue(ctx, JS_GetPropertyStr(ctx, ctx->global_obj, globals[n].name));
    JSValue nothing[] = {JS_NULL, JS_NULL};
    LAST_MATCH = strstr(source, "lastMatch") ? JS_NewArrayFrom(ctx, 2, nothing) : JS_UNDEFINED;
    JSValue code = JS_Eval(ctx, source, strlen(source), "program.js", JS_EVAL_FLAG_COMPILE_ONLY);

    notes = (typeof(notes)){0};
    allocations = (typeof(allocations)){.counting = true, .failing = failing};
    JSValue end = JS_IsException(code) ? code : JS_EvalFunction(ctx, code);
    allocations.counting = false;
    if (JS_IsException(end)) {
        end = JS_GetException(ctx);
        JS_FreeValue(ctx, thrown(ctx, JS_UNDEFINED, 1, &end));
    }
    print("= the end\n");
    print(JS_IsException(code) ? "the program is invalid\n" : "");

    JS_FreeValue(ctx, end);
    JS_FreeValue(ctx, LAST_MATCH);
    JS_FreeContext(ctx);
    JS_FreeRuntime(rt); // it asserts that no object is left
    return notes.text;
}

// Prints a complaint unless a run with a failed allocation has the expected notes, up to a
// statement that throws.
static void check_failure(const char *got, const char *expected) {
    size_t same = 0, line = 0;
    for (; got[same] && got[same] == expected[same]; same++)
        if (got[same] == '\n')
            line = same + 1;
    if (got[same] == expected[same])
        return;
    const char *result = got[line] == '=' ? got + line : strstr(got + line, "\n=") + 1;
    if (result[1] != '!')
        printf("after a failed allocation, %.300s\ninstead of %.300s\n", got + line, expected + line);
}

int main(int argc, char **argv) {
    char *source = NULL;
    size_t capacity = 0;
    int failures = atoi(argv[1]);
    for (int n = 0; getdelim(&source, &capacity, 0, stdin) > 0; n++) {
        printf("program %d\n", n);
        fflush(stdout); // a crash loses what follows
        char *expected = run(source, 0);
        fputs(expected, stdout);
        for (unsigned all = allocations.count, round = 0; round < failures && round < all; round++) {
            char *got = run(source, 1 + (round * 2654435761u + n) % all);
            if (!allocations.lenient)
                check_failure(got, expected);
            (free)(got);
        }
        (free)(expected);
    }
    (free)(source);
    return 0;
}
