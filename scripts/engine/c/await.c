// Code for the loop `for await`, which closes its iterator as the specification says.
//
// The engine closes it like a synchronous one. So it doesn't wait for return() if the body throws,
// and it calls return() if next() has failed. A catch block could then run while a generator still
// holds its file or its transaction.
//
// ../edits.go calls these functions. The loop keeps three values on the stack: the iterator, its
// method next, and the offset of a handler for exceptions.

// Begins the loop with a handler that waits for return(), and then throws the body's error.
static void emit_await_loop_start(JSParseState *s) {
    int failed = new_label(s), closed = new_label(s), loop = new_label(s);
    emit_op(s, OP_for_await_of_start);
    emit_op(s, OP_drop);
    emit_goto(s, OP_catch, failed);
    emit_goto(s, OP_goto, loop);

    emit_label(s, failed);          // iterator next error
    emit_op(s, OP_nip);
    emit_op(s, OP_swap);
    emit_goto(s, OP_catch, closed); // error iterator handler
    emit_op(s, OP_dup2);
    emit_op(s, OP_undefined);
    emit_iterator_close(s, true, false);
    emit_op(s, OP_drop);
    emit_op(s, OP_undefined);
    emit_label(s, closed);          // error iterator (undefined, or the error of return)
    emit_op(s, OP_drop);
    emit_op(s, OP_drop);
    emit_op(s, OP_throw);

    emit_label(s, loop);
}

// Gets the next value and goes to the body. Meanwhile the iterator's place holds undefined, which
// nothing closes. That is also right for the end of the loop.
static void emit_await_loop_step(JSParseState *s, int body, int end) {
    emit_op(s, OP_undefined);
    emit_op(s, OP_rot4l);
    emit_op(s, OP_perm4); // undefined next handler iterator
    emit_op(s, OP_dup3);
    emit_op(s, OP_nip);
    emit_op(s, OP_swap);
    emit_op(s, OP_call_method);
    emit_u16(s, 0);
    emit_op(s, OP_await);
    emit_op(s, OP_iterator_get_value_done);
    int done = emit_goto(s, OP_if_true, -1);
    emit_op(s, OP_rot5l);
    emit_op(s, OP_drop);
    emit_op(s, OP_perm4); // iterator next handler value
    emit_goto(s, OP_goto, body);

    emit_label(s, done);
    emit_op(s, OP_drop);
    emit_op(s, OP_drop);
    emit_goto(s, OP_goto, end);
}

static JSValue close_and_throw(JSContext *ctx, JSValueConst self, int argc, JSValueConst *argv, int magic,
                               JSValueConst *iterator) {
    JS_Throw(ctx, js_dup(argv[0]));
    JS_IteratorClose(ctx, *iterator, true);
    return JS_EXCEPTION;
}

// Returns the reaction that closes a synchronous iterator if the promise that it gave is rejected.
static JSValue new_closer(JSContext *ctx, JSValueConst iterator) {
    return JS_NewCFunctionData(ctx, close_and_throw, 1, 0, 1, &iterator);
}
