// The interpreter calls a built-in method directly. The engine would enter the interpreter again,
// and pass the call on through two tables.

// Reports whether a function is built in, and needs no more arguments than a call has.
INLINE bool is_plain_builtin(JSValueConst function, int count) {
    if (!IS(OBJECT, function) || AS_OBJECT(function)->class_id != JS_CLASS_C_FUNCTION)
        return false;
    JSObject *builtin = AS_OBJECT(function);
    return builtin->u.cfunc.cproto <= JS_CFUNC_generic_magic && builtin->u.cfunc.length <= count;
}

// Calls such a function with the frame that stack traces show, as js_call_c_function does.
OUTLINE JSValue call_builtin(JSContext *ctx, JSValueConst function, JSValueConst self, int count, JSValue *args) {
    JSRuntime *rt = ctx->rt;
    JSObject *builtin = AS_OBJECT(function);
    if (js_check_stack_overflow(rt, 0))
        return JS_ThrowStackOverflow(ctx);
    JSStackFrame frame;
    frame.prev_frame = rt->current_stack_frame;
    frame.is_strict_mode = frame.is_constructor = false;
    frame.cur_func = function;
    frame.arg_count = count;
    frame.arg_buf = args;
    rt->current_stack_frame = &frame;
    JSContext *realm = builtin->u.cfunc.realm;
    JSValue result = builtin->u.cfunc.cproto == JS_CFUNC_generic
                         ? builtin->u.cfunc.c_function.generic(realm, self, count, args)
                         : builtin->u.cfunc.c_function.generic_magic(realm, self, count, args, builtin->u.cfunc.magic);
    rt->current_stack_frame = frame.prev_frame;
    return result;
}

// Returns the result of the most frequent methods, in cases that can't throw and so need no frame.
INLINE JSValue call_without_frame(JSValueConst function, JSValueConst self, JSValue *args) {
    JSCFunction *code = AS_OBJECT(function)->u.cfunc.c_function.generic;
    if (code == js_string_charCodeAt && IS(STRING, self) && IS(INT, args[0]) && (uint32_t)AS_INT(args[0]) < AS_STRING(self)->len)
        return js_int32(string_get(AS_STRING(self), AS_INT(args[0])));
    if (code == js_math_imul && JS_VALUE_IS_BOTH_INT(args[0], args[1]))
        return js_int32((uint32_t)AS_INT(args[0]) * (uint32_t)AS_INT(args[1]));
    return NOT_HANDLED;
}

// Calls a method whose receiver and function precede its arguments.
//@ JS_CallInternal d34406 after "CASE(OP_call_method):"
//@     call_argc = get_u16(pc);
//@     call_argv = sp - call_argc;
//@     sf->cur_pc = pc + 2;
//@     ret_val = call_builtin_method(ctx, call_argc, call_argv);
//@     if (!JS_IsUninitialized(ret_val)) {
//@         pc += 2;
//@         if (unlikely(JS_IsException(ret_val))) goto exception;
//@         while (sp > call_argv - 2) JS_FreeValueRT(rt, *--sp);
//@         *sp++ = ret_val;
//@         BREAK;
//@     }
INLINE JSValue call_builtin_method(JSContext *ctx, int count, JSValue *args) {
    if (!is_plain_builtin(args[-1], count))
        return NOT_HANDLED;
    SHORTCUT(call_without_frame(args[-1], args[-2], args));
    return call_builtin(ctx, args[-1], args[-2], count, args);
}

// Returns the result of instanceof, if the engine's own method decides, and meets no proxy.
//@ JS_IsInstanceOf 907b51 after "if (!JS_IsNull(method) && !JS_IsUndefined(method)) {"
//@     JSValue is = plain_instance_of(ctx, val, obj, method);
//@     if (IS(BOOL, is)) return JS_FreeValue(ctx, method), AS_INT(is);
INLINE JSValue plain_instance_of(JSContext *ctx, JSValueConst value, JSValueConst constructor, JSValueConst method) {
    int class_id = AS_OBJECT(constructor)->class_id;
    if (class_id != JS_CLASS_BYTECODE_FUNCTION && class_id != JS_CLASS_C_FUNCTION)
        return NOT_HANDLED;
    JSValueConst prototype = own_data(AS_OBJECT(constructor), JS_ATOM_prototype);
    if (!IS(OBJECT, prototype) || !JS_IsCFunction(ctx, method, js_function_hasInstance, 0))
        return NOT_HANDLED;
    for (JSObject *object = IS(OBJECT, value) ? AS_OBJECT(value) : NULL; object; object = object->shape->proto) {
        if (object->class_id == JS_CLASS_PROXY)
            return NOT_HANDLED;
        if (object->shape->proto == AS_OBJECT(prototype))
            return JS_TRUE;
    }
    return JS_FALSE;
}
