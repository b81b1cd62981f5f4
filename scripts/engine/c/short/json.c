// JSON of plain objects, arrays and strings, without the engine's temporary strings and lists.

INLINE bool needs_no_escape(uint32_t c) { return c >= ' ' && c != '"' && c != '\\'; }

// Returns a string of JSON that has only ASCII and no escapes, and moves *at behind its end.
//@ json_parse_string 8881ff
//@     JSValue plain = read_plain_string(s->ctx, pp, s->buf_end);
//@     if (JS_IsException(plain)) return -1;
//@     if (IS(STRING, plain)) return s->token.val = TOK_STRING, s->token.u.str.sep = '"', s->token.u.str.str = plain, 0;
INLINE JSValue read_plain_string(JSContext *ctx, const uint8_t **at, const uint8_t *end) {
    const uint8_t *start = *at, *next = start;
    while (next < end && *next < 0x80 && needs_no_escape(*next))
        next++;
    if (next == end || *next != '"')
        return NOT_HANDLED;
    *at = next + 1;
    return js_new_string8_len(ctx, (const char *)start, next - start);
}

// Reports whether it has written a string without escapes, into room that the buffer has.
INLINE bool write_plain_string(StringBuffer *buffer, JSString *text) {
    uint32_t length = text->len;
    if (text->is_wide_char || buffer->is_wide_char || buffer->size - buffer->len < length + 2)
        return false;
    uint8_t *from = str8(text), *to = (uint8_t *)(buffer->str + 1) + buffer->len;
    for (uint32_t n = 0; n < length; n++) {
        if (!needs_no_escape(from[n]))
            return false;
        to[n + 1] = from[n];
    }
    to[0] = to[length + 1] = '"';
    buffer->len += length + 2;
    return true;
}

// Writes a string in quotes, and returns 0, or throws and returns -1. The engine gets the rest of
// it from the first surrogate or rare control character.
//@ js_json_to_str cc0dc1 after "concat_primitive:"
//@     if (IS(STRING, val)) return ret = write_string(jsc->b, AS_STRING(val)), JS_FreeValue(ctx, val), ret;
static int write_string(StringBuffer *buffer, JSString *text) {
    if (write_plain_string(buffer, text))
        return 0;
    string_buffer_putc8(buffer, '"'); // the buffer remembers a failure
    uint32_t written = 0;
    for (uint32_t n = 0; n < text->len; n++) {
        uint32_t c = string_get(text, n);
        if (needs_no_escape(c) && !is_surrogate(c))
            continue;
        string_buffer_concat(buffer, text, written, n);
        if (c != '"' && c != '\\' && c != '\n') {
            JSValue rest = js_sub_string(buffer->ctx, text, n, text->len);
            JSValue quoted = JS_IsException(rest) ? rest : JS_ToQuotedStringFree(buffer->ctx, rest);
            if (JS_IsException(quoted))
                return -1;
            string_buffer_concat(buffer, AS_STRING(quoted), 1, AS_STRING(quoted)->len);
            JS_FreeValue(buffer->ctx, quoted);
            return buffer->error_status;
        }
        string_buffer_putc8(buffer, '\\');
        string_buffer_putc8(buffer, c == '\n' ? 'n' : c);
        written = n + 1;
    }
    string_buffer_concat(buffer, text, written, text->len);
    string_buffer_putc8(buffer, '"');
    return buffer->error_status;
}

// Takes a member, and returns what toJSON and the replacer make of it. key is NULL in an array.
INLINE JSValue replace_member(JSContext *ctx, JSONStringifyContext *json, JSValueConst holder, JSValue member, JSString *key,
                              uint32_t index) {
    if (JS_IsException(member) || (JS_IsUndefined(json->replacer_func) && (IS(STRING, member) || JS_IsNumber(member))))
        return member;
    JSValue name = key ? js_dup(JS_MKPTR(JS_TAG_STRING, key)) : JS_ToString(ctx, js_uint32(index));
    if (JS_IsException(name)) {
        JS_FreeValue(ctx, member);
        return name;
    }
    member = js_json_check(ctx, json, holder, member, name);
    JS_FreeValue(ctx, name);
    return member;
}

// Takes a member and writes it. It returns 0, or throws and returns -1.
INLINE int write_member(JSContext *ctx, JSONStringifyContext *json, JSValueConst holder, JSValue member) {
    if (IS(STRING, member)) {
        int result = write_string(json->b, AS_STRING(member));
        JS_FreeValue(ctx, member);
        return result;
    }
    if (IS(INT, member)) {
        char digits[16];
        return string_buffer_write8(json->b, (uint8_t *)digits, i32toa(digits, AS_INT(member)));
    }
    return js_json_to_str(ctx, json, holder, member, json->empty);
}

static int write_elements(JSContext *ctx, JSONStringifyContext *json, JSValueConst array) {
    if (string_buffer_putc8(json->b, '[') < 0)
        return -1;
    for (int32_t n = 0, length = array_length(array); n < length; n++) {
        if (n > 0 && string_buffer_putc8(json->b, ',') < 0)
            return -1;
        JSValue element = replace_member(ctx, json, array, JS_GetPropertyUint32(ctx, array, n), NULL, n);
        if (JS_IsException(element) || write_member(ctx, json, array, JS_IsUndefined(element) ? JS_NULL : element) < 0)
            return -1;
    }
    return string_buffer_putc8(json->b, ']');
}

// Writes the properties that a plain object had with a shape. toJSON may change the object.
static int write_properties(JSContext *ctx, JSONStringifyContext *json, JSValueConst plain, JSShape *shape) {
    if (string_buffer_putc8(json->b, '{') < 0)
        return -1;
    for (int n = 0, written = 0; n < shape->prop_count; n++) {
        JSString *key = key_at(ctx->rt, shape, n);
        JSValue value = replace_member(ctx, json, plain, value_at(ctx, plain, shape, n), key, 0);
        if (JS_IsException(value))
            return -1;
        if (JS_IsUndefined(value))
            continue;
        if (written++ > 0)
            string_buffer_putc8(json->b, ',');
        if (write_string(json->b, key) < 0 || string_buffer_putc8(json->b, ':') < 0) {
            JS_FreeValue(ctx, value);
            return -1;
        }
        if (write_member(ctx, json, plain, value) < 0)
            return -1;
    }
    return string_buffer_putc8(json->b, '}');
}

// Reports whether it has written a plain object or an array without indentation, and sets the
// result of js_json_to_str. The stack has the objects that are being written, to find cycles.
//@ js_json_to_str cc0dc1 after "cl = p->class_id;"
//@     if (write_container(ctx, jsc, val, &ret)) return JS_FreeValue(ctx, val), ret;
static bool write_container(JSContext *ctx, JSONStringifyContext *json, JSValueConst value, int *result) {
    JSObject *stack = AS_OBJECT(json->stack);
    bool is_array = array_length(value) >= 0;
    if (!JS_IsUndefined(json->property_list) || !JS_IsEmptyString(json->gap) || !stack->fast_array || !ctx->std_array_prototype)
        return false;
    if (!is_array && !is_plain(ctx->rt, value))
        return false;
    for (uint32_t n = 0; n < stack->u.array.count; n++)
        if (AS_OBJECT(stack->u.array.u.values[n]) == AS_OBJECT(value))
            return false;
    *result = -1;
    if (add_fast_array_element(ctx, stack, js_dup(value), JS_PROP_THROW) < 0)
        return true;
    if (is_array) {
        *result = write_elements(ctx, json, value);
    } else {
        JSShape *shape = js_dup_shape(AS_OBJECT(value)->shape);
        *result = write_properties(ctx, json, value, shape);
        js_free_shape(ctx->rt, shape);
    }
    if (*result == 0 && check_exception_free(ctx, js_array_pop(ctx, json->stack, 0, NULL, 0)))
        *result = -1;
    return true;
}
