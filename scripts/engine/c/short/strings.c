// A text that grows at its end has spare room. The engine would copy up to 8 KB for each piece.
//
// Such a text is a slice of a hidden string, its room. The room's hash_next, which only atoms use
// otherwise, says how many of its characters are taken. The one slice that ends there can be
// continued in place, and the shorter ones never see the new characters.
//
// Most results of + are never continued, and room would waste memory. So the hash_next of other
// strings counts how often their text has grown.

#define GROWTHS_BEFORE_ROOM 3
#define LEAST_WITH_ROOM 128      // characters; fewer are copied as fast as a slice is made
#define MOST_WITH_ROOM (1 << 20) // ropes need no second copy while they grow

INLINE void put_characters(JSString *to, uint32_t at, JSString *from) {
    if (likely(!to->is_wide_char))
        memcpy((uint8_t *)(to + 1) + at, str8(from), from->len);
    else
        copy_str16((uint16_t *)(to + 1) + at, from, 0, from->len);
}

// Returns the room that a text can be continued in, or NULL.
INLINE JSString *room_of(JSString *text) {
    JSStringSlice *slice = (JSStringSlice *)(text + 1);
    if (text->kind != JS_STRING_KIND_SLICE || slice->start != 0 || slice->parent->atom_type)
        return NULL;
    return slice->parent->hash_next == text->len ? slice->parent : NULL;
}

// Returns a slice with both texts, in the room of the first, which may be NULL, or in a new one.
static JSValue join_in_room(JSContext *ctx, JSString *room, JSString *text, JSString *piece) {
    uint32_t length = text->len + piece->len;
    bool wide = text->is_wide_char | piece->is_wide_char;
    if (room && length <= room->len && wide == room->is_wide_char) {
        JS_REF_COUNT(room)++;
    } else {
        if (room)
            room->hash_next = 0; // only one of a text's continuations may copy it
        room = js_alloc_string(ctx, length + length / 2, wide);
        if (!room)
            return JS_EXCEPTION;
        put_characters(room, 0, text);
    }
    JSString *joined = js_alloc_string(ctx, sizeof(JSStringSlice) / 2, true);
    if (!joined) {
        js_free_string(ctx->rt, room);
        return JS_EXCEPTION;
    }
    put_characters(room, text->len, piece);
    room->hash_next = length;
    joined->kind = JS_STRING_KIND_SLICE;
    joined->is_wide_char = wide;
    joined->len = length;
    *(JSStringSlice *)(joined + 1) = (JSStringSlice){.parent = room};
    return JS_MKPTR(JS_TAG_STRING, joined);
}

INLINE JSValue join_in_copy(JSContext *ctx, JSString *text, JSString *piece, uint32_t growths) {
    JSString *joined = js_alloc_string(ctx, text->len + piece->len, text->is_wide_char | piece->is_wide_char);
    if (unlikely(!joined))
        return JS_EXCEPTION;
    put_characters(joined, 0, text);
    put_characters(joined, text->len, piece);
    if (!joined->is_wide_char)
        ((uint8_t *)(joined + 1))[joined->len] = '\0';
    joined->hash_next = min_uint32(growths + 1, GROWTHS_BEFORE_ROOM);
    return JS_MKPTR(JS_TAG_STRING, joined);
}

// Returns the concatenation of two flat strings.
//@ JS_ConcatString 4d4964 after "/* normal concatenation for short strings */"
//@     JSValue joined = join_strings(ctx, op1, op2);
//@     if (!JS_IsUninitialized(joined)) return JS_FreeValue(ctx, op1), JS_FreeValue(ctx, op2), joined;
//@ JS_CallInternal d34406 after "add_slow_case:"
//@     sf->cur_pc = pc;
//@     ret_val = join_strings(ctx, sp[-2], sp[-1]);
//@     if (JS_IsException(ret_val)) goto exception;
//@     if (IS(STRING, ret_val)) { JS_FreeValueRT(rt, *--sp); set_value(ctx, &sp[-1], ret_val); BREAK; }
OUTLINE JSValue join_strings(JSContext *ctx, JSValueConst first, JSValueConst second) {
    if (!IS(STRING, first) || !IS(STRING, second))
        return NOT_HANDLED;
    JSString *text = AS_STRING(first), *piece = AS_STRING(second), *room = room_of(text);
    if (text->len == 0 || piece->len == 0)
        return js_dup(text->len == 0 ? second : first);
    uint32_t length = text->len + piece->len;
    // A rope shares a long piece with its other users, where a room would hold a copy.
    bool copies = piece->len <= JS_STRING_ROPE_SHORT_LEN || (JS_REF_COUNT(piece) == 1 && piece->len <= text->len);
    if (room && length <= MOST_WITH_ROOM && copies)
        return join_in_room(ctx, room, text, piece);
    if (text->len > JS_STRING_ROPE_SHORT2_LEN || piece->len > JS_STRING_ROPE_SHORT_LEN)
        return NOT_HANDLED;
    uint32_t growths = 0;
    if (!text->atom_type) {
        growths = text->hash_next;
        text->hash_next = 0; // a common prefix isn't growing
    }
    if (growths == GROWTHS_BEFORE_ROOM && length >= LEAST_WITH_ROOM)
        return join_in_room(ctx, NULL, text, piece);
    return join_in_copy(ctx, text, piece, growths);
}
