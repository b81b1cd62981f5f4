// The keys of a plain object come straight from its shape. The engine would copy them into a list,
// sort that, and look up each key again.

INLINE JSString *key_at(JSRuntime *rt, JSShape *shape, int n) { return rt->atom_array[get_shape_prop(shape)[n].atom]; }

INLINE JSValue new_key_at(JSRuntime *rt, JSShape *shape, int n) { return js_dup(JS_MKPTR(JS_TAG_STRING, key_at(rt, shape, n))); }

// Reports whether a value is a plain object. Its properties are those that an assignment creates,
// and no key is a symbol or begins with a digit. So the keys are in the order of the shape. That
// is hashed, so it doesn't change while someone else has a reference to it.
static bool is_plain(JSRuntime *rt, JSValueConst value) {
    if (!IS(OBJECT, value) || AS_OBJECT(value)->class_id != JS_CLASS_OBJECT || !AS_OBJECT(value)->shape->is_hashed)
        return false;
    JSShape *shape = AS_OBJECT(value)->shape;
    for (int n = 0; n < shape->prop_count; n++) {
        JSShapeProperty *entry = &get_shape_prop(shape)[n];
        if (entry->flags != JS_PROP_C_W_E || __JS_AtomIsTaggedInt(entry->atom))
            return false;
        JSString *key = key_at(rt, shape, n);
        if (key->atom_type != JS_ATOM_TYPE_STRING || (key->len > 0 && is_digit(string_get(key, 0))))
            return false;
    }
    return true;
}

// Returns what a plain object has now under the nth key of a shape that it has had.
INLINE JSValue value_at(JSContext *ctx, JSValueConst plain, JSShape *shape, int n) {
    JSObject *object = AS_OBJECT(plain);
    if (likely(object->shape == shape))
        return js_dup(object->prop[n].u.value);
    return JS_GetProperty(ctx, plain, get_shape_prop(shape)[n].atom);
}

// Returns the result of Object.keys, Object.values or Object.entries.
//@ JS_GetOwnPropertyNames2 b0dd7a
//@     if (flags & JS_GPN_STRING_MASK) SHORTCUT(plain_members(ctx, obj1, kind));
static JSValue plain_members(JSContext *ctx, JSValueConst plain, int kind) {
    if (!is_plain(ctx->rt, plain))
        return NOT_HANDLED;
    JSObject *object = AS_OBJECT(plain);
    JSValue members = js_allocate_fast_array(ctx, object->shape->prop_count);
    for (int n = 0; n < object->shape->prop_count && !JS_IsException(members); n++) {
        JSValueConst entry[] = {JS_MKPTR(JS_TAG_STRING, key_at(ctx->rt, object->shape, n)), object->prop[n].u.value};
        JSValue member = kind == JS_ITERATOR_KIND_KEY_AND_VALUE ? js_create_array(ctx, 2, entry)
                                                                : js_dup(entry[kind == JS_ITERATOR_KIND_VALUE]);
        if (JS_IsException(member))
            set_value(ctx, &members, JS_EXCEPTION);
        else
            AS_OBJECT(members)->u.array.u.values[n] = member;
    }
    return members;
}

static bool inherits_no_keys(JSObject *object) {
    for (JSObject *prototype = object->shape->proto; prototype; prototype = prototype->shape->proto) {
        if (prototype->is_exotic)
            return false;
        JSShapeProperty *entries = get_shape_prop(prototype->shape);
        for (int n = 0; n < prototype->shape->prop_count; n++)
            if (entries[n].flags & JS_PROP_ENUMERABLE)
                return false;
    }
    return true;
}

// Returns the iterator of `for … in`. The engine keeps the keys as that object's own properties,
// so it can share the shape.
//@ js_for_in_start b9e85b
//@     JSValue iterator = new_key_iterator(ctx, sp[-1]);
//@     if (!JS_IsUninitialized(iterator)) return set_value(ctx, &sp[-1], iterator), -JS_IsException(iterator);
static JSValue new_key_iterator(JSContext *ctx, JSValueConst plain) {
    if (!is_plain(ctx->rt, plain) || !inherits_no_keys(AS_OBJECT(plain)))
        return NOT_HANDLED;
    JSShape *shape = AS_OBJECT(plain)->shape;
    JSForInIterator *state = js_malloc(ctx, sizeof *state);
    if (!state)
        return JS_EXCEPTION;
    JSValue iterator = JS_NewObjectFromShape(ctx, js_dup_shape(shape), JS_CLASS_FOR_IN_ITERATOR, NULL);
    if (JS_IsException(iterator)) {
        js_free(ctx, state);
        return iterator;
    }
    for (int n = 0; n < shape->prop_count; n++)
        AS_OBJECT(iterator)->prop[n].u.value = JS_NULL;
    *state = (JSForInIterator){.obj = js_dup(plain)};
    AS_OBJECT(iterator)->u.for_in_iterator = state;
    return iterator;
}

// Reports whether the object of such a loop certainly has all keys of its iterator.
//@ js_for_in_next c7fd31 after "JSValue obj = it->obj;"
//@     if (!it->is_array && has_keys_of(obj, p)) break;
INLINE bool has_keys_of(JSValueConst object, JSObject *iterator) {
    return IS(OBJECT, object) && AS_OBJECT(object)->shape == iterator->shape;
}

// Makes an empty object a copy of a plain one, and returns 0, or throws and returns -1.
static int become_copy(JSContext *ctx, JSObject *empty, JSObject *plain) {
    JSShape *shape = plain->shape, *old = empty->shape;
    JSProperty *properties = js_malloc(ctx, shape->prop_size * sizeof(JSProperty));
    if (!properties)
        return -1;
    for (int n = 0; n < shape->prop_count; n++)
        properties[n].u.value = js_dup(plain->prop[n].u.value);
    js_free(ctx, empty->prop);
    empty->prop = properties;
    empty->shape = js_dup_shape(shape);
    js_free_shape(ctx->rt, old);
    return 0;
}

// Reports whether it has done the work of a spread, a rest or Object.assign, and sets the result
// of JS_CopyDataProperties. Setters of the target may change the source meanwhile.
//@ JS_CopyDataProperties c39881
//@     int copied;
//@     if (copy_plain(ctx, target, source, excluded, setprop, &copied)) return copied;
static bool copy_plain(JSContext *ctx, JSValueConst target, JSValueConst plain, JSValueConst excluded, bool assigns,
                       int *result) {
    if (!IS(OBJECT, target) || !is_plain(ctx->rt, plain))
        return false;
    JSObject *to = AS_OBJECT(target), *left_out = IS(OBJECT, excluded) ? AS_OBJECT(excluded) : NULL;
    JSShape *shape = AS_OBJECT(plain)->shape;
    if (!assigns && !left_out && to->shape->prop_count == 0 && to->shape->proto == shape->proto) { // of a literal
        *result = become_copy(ctx, to, AS_OBJECT(plain));
        return true;
    }
    js_dup_shape(shape);
    int status = 0;
    for (int n = 0; n < shape->prop_count && status >= 0; n++) {
        JSAtom name = get_shape_prop(shape)[n].atom;
        if (left_out && find_own_property1(left_out, name))
            continue;
        JSValue value = value_at(ctx, plain, shape, n);
        if (JS_IsException(value))
            status = -1;
        else if (assigns)
            status = JS_SetProperty(ctx, target, name, value);
        else
            status = JS_DefinePropertyValue(ctx, target, name, value, JS_PROP_C_W_E);
    }
    *result = status < 0 ? -1 : 0;
    js_free_shape(ctx->rt, shape);
    return true;
}
