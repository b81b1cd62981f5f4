// The interpreter reads the length and the methods of strings and arrays itself, and a string that
// is already a name finds its property without a search.

// Returns the value of an own data property, without a reference.
INLINE JSValueConst own_data(JSObject *object, JSAtom name) {
    JSProperty *property;
    JSShapeProperty *entry = find_own_property(&property, object, name);
    return entry && !(entry->flags & JS_PROP_TMASK) ? property->u.value : NOT_HANDLED;
}

// Returns the length of a flat string or an array.
//@ JS_CallInternal d34406 after "CASE(OP_get_length):"
//@     ret_val = own_length(sp[-1]);
//@     if (likely(!JS_IsUninitialized(ret_val))) { set_value(ctx, &sp[-1], ret_val); BREAK; }
INLINE JSValue own_length(JSValueConst value) {
    if (IS(STRING, value))
        return js_int32(AS_STRING(value)->len);
    if (IS(OBJECT, value) && AS_OBJECT(value)->class_id == JS_CLASS_ARRAY)
        return AS_OBJECT(value)->prop[0].u.value; // a number
    return NOT_HANDLED;
}

// Returns a method that a string, or an array without further properties, has from its prototype.
//@ JS_CallInternal d34406 after "get_field2_slow_path:"
//@     val = inherited_method(ctx, sp[-1], atom);
//@     if (likely(!JS_IsUninitialized(val))) { *sp++ = val; BREAK; }
INLINE JSValue inherited_method(JSContext *ctx, JSValueConst value, JSAtom name) {
    JSObject *prototype;
    if (IS(STRING, value))
        prototype = AS_OBJECT(ctx->class_proto[JS_CLASS_STRING]);
    else if (IS(OBJECT, value) && AS_OBJECT(value)->shape == ctx->array_shape)
        prototype = ctx->array_shape->proto;
    else
        return NOT_HANDLED;
    if (name == JS_ATOM_length || __JS_AtomIsTaggedInt(name))
        return NOT_HANDLED;
    return js_dup(own_data(prototype, name));
}

// Returns the atom that a string is, or JS_ATOM_NULL. The engine makes no such atom of an index.
//@ JS_ValueToAtomInternal 6b41c2
//@     JSAtom own = own_atom(ctx->rt, val);
//@     if (own != JS_ATOM_NULL) return JS_DupAtom(ctx, own);
INLINE JSAtom own_atom(JSRuntime *rt, JSValueConst value) {
    if (!IS(STRING, value) || AS_STRING(value)->atom_type != JS_ATOM_TYPE_STRING)
        return JS_ATOM_NULL;
    return js_get_atom_index(rt, AS_STRING(value));
}

// Returns a data property that an ordinary object or its prototypes have under such a string.
//@ JS_GetPropertyValue 04913b
//@     JSValue found = property_by_key(ctx->rt, this_obj, prop);
//@     if (!JS_IsUninitialized(found)) return JS_FreeValue(ctx, prop), found;
INLINE JSValue property_by_key(JSRuntime *rt, JSValueConst holder, JSValueConst key) {
    JSAtom name = own_atom(rt, key);
    if (name == JS_ATOM_NULL || !IS(OBJECT, holder))
        return NOT_HANDLED;
    for (JSObject *object = AS_OBJECT(holder); object; object = object->shape->proto) {
        JSProperty *property;
        JSShapeProperty *entry = find_own_property(&property, object, name);
        if (entry)
            return entry->flags & JS_PROP_TMASK ? NOT_HANDLED : js_dup(property->u.value);
        if (object->is_exotic)
            return NOT_HANDLED;
    }
    return JS_UNDEFINED;
}

// Returns the length of a typed array, in elements or bytes, if a getter is the engine's own.
//@ JS_GetPropertyInternal bf16e3 after "JSValue func = JS_MKPTR(JS_TAG_OBJECT, pr->u.getset.getter);"
//@     SHORTCUT(length_of_view(ctx, pr->u.getset.getter, this_obj));
INLINE JSValue length_of_view(JSContext *ctx, JSObject *getter, JSValueConst view) {
    if (getter->class_id != JS_CLASS_C_FUNCTION || !IS(OBJECT, view) || !is_typed_array(AS_OBJECT(view)->class_id))
        return NOT_HANDLED;
    if (getter->u.cfunc.c_function.getter == js_typed_array_get_length)
        return js_typed_array_get_length(ctx, view);
    if (getter->u.cfunc.c_function.getter == js_typed_array_get_byteLength)
        return js_typed_array_get_byteLength(ctx, view);
    return NOT_HANDLED;
}
