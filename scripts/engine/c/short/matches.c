// The methods of an intact RegExp skip the properties that a script could have replaced, and build
// no arrays that nobody sees.

// A pattern with more groups and counters is left to the engine.
#define MOST_REGISTERS 64

// replace reserves the length of its text, up to so many characters. The result may be far shorter.
#define MOST_RESERVED (1 << 16)

// Reports whether the getters for the flags are the engine's own.
static bool has_builtin_getters(JSContext *ctx, JSObject *prototype) {
    for (const JSCFunctionListEntry *builtin = js_regexp_proto_funcs; builtin->def_type != JS_DEF_CFUNC; builtin++) {
        JSAtom name = __JS_FindAtom(ctx->rt, builtin->name, strlen(builtin->name), JS_ATOM_TYPE_STRING);
        JSProperty *property;
        JSShapeProperty *entry = name == JS_ATOM_NULL ? NULL : find_own_property(&property, prototype, name);
        JS_FreeAtom(ctx, name);
        if (!entry || (entry->flags & JS_PROP_TMASK) != JS_PROP_GETSET || !property->u.getset.getter)
            return false;
        JSValueConst getter = JS_MKPTR(JS_TAG_OBJECT, property->u.getset.getter);
        if (!JS_IsCFunction(ctx, getter, builtin->u.getset.get.generic, builtin->magic))
            return false;
    }
    return true;
}

// Only these two functions can change a getter. Only a collection frees a prototype of RegExp.
//@ JS_DefineProperty 8b3861
//@     if (IS(OBJECT, this_obj)) doubt_prototype(ctx->rt, AS_OBJECT(this_obj));
//@ delete_property 887f29
//@     doubt_prototype(ctx->rt, p);
//@ JS_RunGC 70028b
//@     doubt_prototype(rt, rt->caches.intact_regexp_prototype);
INLINE void doubt_prototype(JSRuntime *rt, JSObject *object) {
    if (unlikely(object == rt->caches.intact_regexp_prototype))
        rt->caches.intact_regexp_prototype = NULL;
}

// Reports whether a value is a RegExp whose only property is a writable lastIndex with a small
// integer that isn't negative.
INLINE bool is_plain_regexp(JSContext *ctx, JSValueConst value) {
    if (!IS(OBJECT, value) || AS_OBJECT(value)->class_id != JS_CLASS_REGEXP || AS_OBJECT(value)->shape != ctx->regexp_shape)
        return false;
    JSValue last_index = AS_OBJECT(value)->prop[0].u.value;
    return IS(INT, last_index) && AS_INT(last_index) >= 0;
}

INLINE uint8_t *code_of(JSValueConst regexp) { return str8(AS_OBJECT(regexp)->u.regexp.bytecode); }

// Returns the result of the getter flags.
//@ js_regexp_get_flags 804c6a
//@     SHORTCUT(flags_of(ctx, this_val));
static JSValue flags_of(JSContext *ctx, JSValueConst regexp) {
    static const uint16_t bits[] = {LRE_FLAG_INDICES, LRE_FLAG_GLOBAL,  LRE_FLAG_IGNORECASE,   LRE_FLAG_MULTILINE,
                                    LRE_FLAG_DOTALL,  LRE_FLAG_UNICODE, LRE_FLAG_UNICODE_SETS, LRE_FLAG_STICKY};
    if (!is_plain_regexp(ctx, regexp))
        return NOT_HANDLED;
    JSObject *prototype = ctx->regexp_shape->proto;
    if (ctx->rt->caches.intact_regexp_prototype != prototype && !has_builtin_getters(ctx, prototype))
        return NOT_HANDLED;
    ctx->rt->caches.intact_regexp_prototype = prototype;
    char letters[countof(bits)];
    int count = 0, flags = get_u16(code_of(regexp));
    for (int n = 0; n < countof(bits); n++)
        if (flags & bits[n])
            letters[count++] = "dgimsuvy"[n];
    return js_new_string8_len(ctx, letters, count);
}

// Reports whether matching a text with a RegExp runs none of the script's code, and gives a result
// without named groups and indices.
INLINE bool is_plain_match(JSContext *ctx, JSValueConst regexp, JSValueConst text) {
    if (!IS(STRING, text) || !is_plain_regexp(ctx, regexp))
        return false;
    uint8_t *code = code_of(regexp);
    return !(get_u16(code) & (LRE_FLAG_INDICES | LRE_FLAG_NAMED_GROUPS)) && lre_get_alloc_count(code) <= MOST_REGISTERS;
}

// Reports whether the other methods of a plain RegExp would call the engine's exec.
INLINE bool has_builtin_exec(JSContext *ctx) {
    JSValueConst exec = own_data(ctx->regexp_shape->proto, JS_ATOM_exec);
    return JS_IsCFunction(ctx, exec, js_regexp_exec, 0) && AS_OBJECT(exec)->u.cfunc.realm == ctx;
}

INLINE int32_t index_in(JSString *text, uint8_t *place) { return (place - str8(text)) >> text->is_wide_char; }

// Finds the next match, and moves lastIndex as exec does. It returns whether there is one, or
// throws and returns -1. places gets the start and the end of each group.
INLINE int find_match(JSContext *ctx, JSValueConst regexp, JSString *text, uint8_t **places) {
    uint8_t *code = code_of(regexp);
    JSValue *last_index = &AS_OBJECT(regexp)->prop[0].u.value;
    bool moves = get_u16(code) & (LRE_FLAG_GLOBAL | LRE_FLAG_STICKY);
    uint32_t start = moves ? AS_INT(*last_index) : 0;
    int found = start > text->len ? 0 : lre_exec(places, code, str8(text), start, text->len, text->is_wide_char, ctx);
    if (unlikely(found < 0)) {
        JS_ThrowOutOfMemory(ctx); // the node sets no time limit, and its bytecode is valid
        return -1;
    }
    if (moves)
        *last_index = js_int32(found ? index_in(text, places[1]) : 0);
    return found;
}

INLINE JSValue group_of(JSContext *ctx, JSString *text, uint8_t **places, int n) {
    uint8_t *start = places[2 * n], *end = places[2 * n + 1];
    return start && end ? js_sub_string(ctx, text, index_in(text, start), index_in(text, end)) : JS_UNDEFINED;
}

// Returns the result of exec for a match, and records it.
static JSValue new_result(JSContext *ctx, JSValueConst regexp, JSValueConst text, uint8_t **places) {
    int groups = lre_get_capture_count(code_of(regexp));
    JSProperty properties[] = {
        {{js_int32(groups)}}, {{js_int32(index_in(AS_STRING(text), places[0]))}}, {{js_dup(text)}}, {{JS_UNDEFINED}},
    };
    JSValue result = JS_NewObjectFromShape(ctx, js_dup_shape(ctx->regexp_result_shape), JS_CLASS_ARRAY, properties);
    bool failed = JS_IsException(result) || expand_fast_array(ctx, AS_OBJECT(result), groups) < 0;
    for (int n = 0; n < groups && !failed; n++) {
        JSValue group = group_of(ctx, AS_STRING(text), places, n);
        failed = JS_IsException(group);
        if (!failed)
            AS_OBJECT(result)->u.array.u.values[AS_OBJECT(result)->u.array.count++] = group;
    }
    if (failed) {
        JS_FreeValue(ctx, result);
        return JS_EXCEPTION;
    }
    record_match(ctx, regexp, result);
    return result;
}

// Records a match whose result the script doesn't get. It returns false if it has thrown.
INLINE bool record_unseen(JSContext *ctx, JSValueConst regexp, JSValueConst text, uint8_t **places) {
    return !is_recorded(regexp) || !check_exception_free(ctx, new_result(ctx, regexp, text, places));
}

//@ js_regexp_exec 68937d
//@     SHORTCUT(plain_exec(ctx, this_val, argv[0]));
static JSValue plain_exec(JSContext *ctx, JSValueConst regexp, JSValueConst text) {
    if (!is_plain_match(ctx, regexp, text))
        return NOT_HANDLED;
    uint8_t *places[MOST_REGISTERS];
    int found = find_match(ctx, regexp, AS_STRING(text), places);
    return found < 0 ? JS_EXCEPTION : found ? new_result(ctx, regexp, text, places) : JS_NULL;
}

//@ js_regexp_test 397183
//@     SHORTCUT(plain_test(ctx, this_val, argv[0]));
static JSValue plain_test(JSContext *ctx, JSValueConst regexp, JSValueConst text) {
    if (!is_plain_match(ctx, regexp, text) || !has_builtin_exec(ctx))
        return NOT_HANDLED;
    uint8_t *places[MOST_REGISTERS];
    int found = find_match(ctx, regexp, AS_STRING(text), places);
    return found < 0 || (found && !record_unseen(ctx, regexp, text, places)) ? JS_EXCEPTION : js_bool(found);
}

// The matches of one call of replace. Each has the start and the end of each group.
typedef struct {
    uint8_t **places, *first[MOST_REGISTERS];
    int count, capacity, groups;
} Matches;

static bool add_match(JSContext *ctx, Matches *all, uint8_t **places) {
    size_t each = 2 * all->groups, used = all->count * each;
    if (all->count == all->capacity) {
        uint8_t **larger = js_calloc(ctx, 2 * (size_t)all->capacity, each * sizeof *places);
        if (!larger)
            return false;
        memcpy(larger, all->places, used * sizeof *places);
        if (all->places != all->first)
            js_free(ctx, all->places);
        all->places = larger;
        all->capacity *= 2;
    }
    memcpy(all->places + used, places, each * sizeof *places);
    all->count++;
    return true;
}

// Finds what replace replaces, and records the last match. It returns false if it has thrown.
static bool find_matches(JSContext *ctx, JSValueConst regexp, JSValueConst text, bool global, bool unicode, Matches *all) {
    uint8_t *places[MOST_REGISTERS];
    do {
        int found = find_match(ctx, regexp, AS_STRING(text), places);
        if (found < 0 || (found && !add_match(ctx, all, places)))
            return false;
        if (!found)
            break;
        JSValue *last_index = &AS_OBJECT(regexp)->prop[0].u.value;
        if (global && places[0] == places[1])
            *last_index = js_int32(string_advance_index(AS_STRING(text), AS_INT(*last_index), unicode));
    } while (global);
    return all->count == 0 || record_unseen(ctx, regexp, text, all->places + (all->count - 1) * 2 * all->groups);
}

// Returns the string that a function of the script gives for a match.
static JSValue call_replacer(JSContext *ctx, JSValueConst replacer, JSValueConst text, uint8_t **places, int groups) {
    JSValue args[MOST_REGISTERS / 2 + 2];
    bool failed = false;
    for (int n = 0; n < groups; n++) {
        args[n] = group_of(ctx, AS_STRING(text), places, n);
        failed |= JS_IsException(args[n]);
    }
    args[groups] = js_int32(index_in(AS_STRING(text), places[0]));
    args[groups + 1] = text;
    JSValue replacement = failed ? JS_EXCEPTION : JS_ToStringFree(ctx, JS_Call(ctx, replacer, JS_UNDEFINED, groups + 2, args));
    for (int n = 0; n < groups; n++)
        JS_FreeValue(ctx, args[n]);
    return replacement;
}

// Writes a text with its matches replaced. It returns false if it has thrown.
static bool write_replaced(StringBuffer *buffer, JSValueConst text, JSValueConst with, Matches *all) {
    JSString *source = AS_STRING(text);
    int32_t written = 0;
    for (int n = 0; n < all->count; n++) {
        uint8_t **places = all->places + n * 2 * all->groups;
        JSValue replacement = IS(STRING, with) ? js_dup(with) : call_replacer(buffer->ctx, with, text, places, all->groups);
        if (JS_IsException(replacement))
            return false;
        if (index_in(source, places[0]) >= written) { // a match can begin before lastIndex, at a surrogate pair
            string_buffer_concat(buffer, source, written, index_in(source, places[0]));
            string_buffer_concat(buffer, AS_STRING(replacement), 0, AS_STRING(replacement)->len);
            written = index_in(source, places[1]);
        }
        JS_FreeValue(buffer->ctx, replacement);
    }
    string_buffer_concat(buffer, source, written, source->len);
    return true;
}

// Returns the result of replace with a function, or with a string that has no $. The engine has
// read the flags, and has an empty buffer.
//@ js_regexp_Symbol_replace a06524 before "for(;;) {"
//@     res = plain_replace(b, rx, str, functionalReplace ? rep : rep_val, is_global, fullUnicode);
//@     if (!JS_IsUninitialized(res)) goto done;
static JSValue plain_replace(StringBuffer *buffer, JSValueConst regexp, JSValueConst text, JSValueConst with, bool global,
                             bool unicode) {
    JSContext *ctx = buffer->ctx;
    if (!is_plain_match(ctx, regexp, text) || !has_builtin_exec(ctx))
        return NOT_HANDLED;
    if (IS(STRING, with) && string_indexof_char(AS_STRING(with), '$', 0) >= 0)
        return NOT_HANDLED;
    Matches all;
    all.places = all.first;
    all.count = 0;
    all.groups = lre_get_capture_count(code_of(regexp));
    all.capacity = countof(all.first) / (2 * all.groups);
    JSValue result = JS_EXCEPTION;
    if (find_matches(ctx, regexp, text, global, unicode, &all)) {
        uint32_t expected = min_uint32(AS_STRING(text)->len + 16, MOST_RESERVED);
        if (all.count == 0)
            result = js_dup(text);
        else if (string_buffer_realloc(buffer, expected, 0) == 0 && write_replaced(buffer, text, with, &all))
            result = string_buffer_end(buffer);
    }
    if (all.places != all.first)
        js_free(ctx, all.places);
    return result;
}
