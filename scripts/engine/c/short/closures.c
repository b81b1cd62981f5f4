// A new closure starts with its final shape. The engine would add length, name and prototype one
// by one.

// Returns where the shape for the closures of a function is cached, or NULL for a generator.
INLINE JSShape **closure_shape(JSRuntime *rt, JSFunctionBytecode *code) {
    if (code->func_kind & JS_FUNC_GENERATOR)
        return NULL;
    return &rt->caches.closure_shapes[2 * (code->func_kind == JS_FUNC_ASYNC) + code->has_prototype];
}

//@ js_closure 26b7cf before "return func_obj;"
//@     learn_closure_shape(ctx->rt, b, AS_OBJECT(func_obj)->shape);
static void learn_closure_shape(JSRuntime *rt, JSFunctionBytecode *code, JSShape *shape) {
    JSShape **cached = closure_shape(rt, code);
    if (cached && shape->prop_count == 2 + code->has_prototype) { // the engine ignores a failure to add one
        JSShape *old = *cached;
        *cached = js_dup_shape(shape);
        js_free_shape_null(rt, old);
    }
}

//@ JS_RunGC 70028b
//@     forget_closure_shapes(rt);
static void forget_closure_shapes(JSRuntime *rt) {
    for (int n = 0; n < countof(rt->caches.closure_shapes); n++) {
        js_free_shape_null(rt, rt->caches.closure_shapes[n]);
        rt->caches.closure_shapes[n] = NULL;
    }
}

// Returns the result of js_closure. It takes the code if it handles the case.
//@ js_closure 26b7cf after "b = JS_VALUE_GET_PTR(bfunc);"
//@     SHORTCUT(new_closure(ctx, b, cur_var_refs, sf));
INLINE JSValue new_closure(JSContext *ctx, JSFunctionBytecode *code, JSVarRef **outer, JSStackFrame *frame) {
    JSShape **cached = closure_shape(ctx->rt, code);
    int class_id = func_kind_to_class_id[code->func_kind];
    if (!cached || __JS_AtomIsTaggedInt(code->func_name) || !*cached || (*cached)->proto != AS_OBJECT(ctx->class_proto[class_id]))
        return NOT_HANDLED;
    JSProperty properties[3];
    properties[0].u.value = js_int32(code->defined_arg_count);
    properties[1].u.value = JS_AtomToString(ctx, code->func_name == JS_ATOM_NULL ? JS_ATOM_empty_string : code->func_name);
    if (code->has_prototype) {
        properties[2].u.init.realm_and_id = (uintptr_t)JS_DupContext(ctx) | JS_AUTOINIT_ID_PROTOTYPE;
        properties[2].u.init.opaque = NULL;
    }
    JSValue closure = JS_NewObjectFromShape(ctx, js_dup_shape(*cached), class_id, properties);
    if (JS_IsException(closure)) {
        JS_FreeValue(ctx, JS_MKPTR(JS_TAG_FUNCTION_BYTECODE, code));
        return closure;
    }
    AS_OBJECT(closure)->is_constructor = code->has_prototype;
    return js_closure2(ctx, closure, code, outer, frame);
}

// Reports whether it has named a closure that an assignment has just created.
//@ JS_DefineObjectName 1bf1a7
//@     if (name_closure(ctx, obj, name)) return 0;
INLINE bool name_closure(JSContext *ctx, JSValueConst value, JSAtom name) {
    if (!IS(OBJECT, value) || name == JS_ATOM_NULL || __JS_AtomIsTaggedInt(name))
        return false;
    JSObject *closure = AS_OBJECT(value);
    if (closure->shape != ctx->rt->caches.closure_shapes[0] && closure->shape != ctx->rt->caches.closure_shapes[1])
        return false;
    JSValue *own = &closure->prop[1].u.value;
    if (IS(STRING, *own) && AS_STRING(*own)->len == 0)
        set_value(ctx, own, JS_AtomToString(ctx, name));
    return true;
}
