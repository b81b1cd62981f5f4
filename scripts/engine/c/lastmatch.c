// The last match of a regular expression, from which the node's library gets RegExp.$1.

// The node puts an array here if the script may ask. The address is lastMatchAt of engine.go.
#ifdef __wasm__
#define LAST_MATCH (*(JSValue *)584)
#else
static JSValue last_match;
#define LAST_MATCH last_match
#endif

#define LRE_FLAG_UNRECORDED (1 << 15) // flagUnrecorded of regexp.go

static bool is_recorded(JSValueConst regexp) {
    return JS_IsObject(LAST_MATCH) && !(get_u16(str8(JS_VALUE_GET_OBJ(regexp)->u.regexp.bytecode)) & LRE_FLAG_UNRECORDED);
}

// Takes note of a result of exec.
static void record_match(JSContext *ctx, JSValueConst regexp, JSValueConst result) {
    if (JS_IsObject(result) && is_recorded(regexp)) {
        JS_SetPropertyUint32(ctx, LAST_MATCH, 0, js_dup(result));
        JS_SetPropertyUint32(ctx, LAST_MATCH, 1, js_dup(regexp));
    }
}
