// The interpreter compares common values itself, and takes the branch that follows at once.
//
// Each instruction costs an indirect jump, which the processor often mispredicts. So these paths
// look at the next instructions. They change no bytecode, because that would dirty its pages.

#define UNDECIDED (-1)

// Metering stops a guest, so the node sets no handler for interrupts.
//@ js_poll_interrupts 95aa27
//@     if (!has_interrupts()) return 0;
INLINE bool has_interrupts(void) { return false; }

// Lets the instruction at *pc use a condition if it is a branch. Otherwise, the stack gets it.
INLINE void use_condition(uint8_t **pc, JSValue **sp, bool condition) {
    uint8_t *at = *pc;
    if (*at == OP_if_false8)
        *pc = at + (condition ? 2 : 1 + (int8_t)at[1]);
    else if (*at == OP_if_true8)
        *pc = at + (condition ? 1 + (int8_t)at[1] : 2);
    else if (*at == OP_if_false)
        *pc = at + (condition ? 5 : 1 + (int32_t)get_u32(at + 1));
    else
        *(*sp)++ = js_bool(condition);
}

// Reports whether two strings are equal. No two names have the same characters.
INLINE bool equal_strings(JSString *a, JSString *b) {
    if (a == b)
        return true;
    if (a->len != b->len || (a->atom_type == JS_ATOM_TYPE_STRING && b->atom_type == JS_ATOM_TYPE_STRING))
        return false;
    return js_string_memcmp(a, b, a->len) == 0;
}

// Returns the result of ===, or UNDECIDED if b is a rope, a BigInt or a floating-point number.
INLINE int strictly_equal(JSValueConst a, JSValueConst b) {
    int tag = JS_VALUE_GET_TAG(b);
    bool same_tag = JS_VALUE_GET_TAG(a) == tag;
    if (tag == JS_TAG_STRING)
        return same_tag ? equal_strings(AS_STRING(a), AS_STRING(b)) : IS(STRING_ROPE, a) ? UNDECIDED : false;
    if (tag == JS_TAG_INT)
        return same_tag ? AS_INT(a) == AS_INT(b) : JS_TAG_IS_FLOAT64(JS_VALUE_GET_TAG(a)) ? UNDECIDED : false;
    if (tag >= JS_TAG_BOOL && tag <= JS_TAG_UNDEFINED)
        return same_tag && AS_INT(a) == AS_INT(b);
    if (tag == JS_TAG_OBJECT || tag == JS_TAG_SYMBOL)
        return same_tag && JS_VALUE_GET_PTR(a) == JS_VALUE_GET_PTR(b);
    return UNDECIDED;
}

INLINE bool is_nullish(JSValueConst value) { return IS(NULL, value) || IS(UNDEFINED, value); }

// Returns the result of ==, or UNDECIDED. Minifiers write "string" == typeof x.
INLINE int loosely_equal(JSValueConst a, JSValueConst b) {
    if (IS(STRING, a) && IS(STRING, b))
        return equal_strings(AS_STRING(a), AS_STRING(b));
    if (IS(INT, a) && IS(INT, b))
        return AS_INT(a) == AS_INT(b);
    if (!is_nullish(a) && !is_nullish(b))
        return UNDECIDED;
    JSValueConst other = is_nullish(a) ? b : a;
    return IS(OBJECT, other) ? AS_OBJECT(other)->is_HTMLDDA : is_nullish(other);
}

// Returns the result of <, <=, > or >= for two small integers, or UNDECIDED.
INLINE int in_order(JSValueConst a, JSValueConst b, int op) {
    if (!JS_VALUE_IS_BOTH_INT(a, b))
        return UNDECIDED;
    int32_t x = AS_INT(a), y = AS_INT(b);
    return op == OP_lt ? x < y : op == OP_lte ? x <= y : op == OP_gt ? x > y : x >= y;
}

// Runs one of the eight comparisons, and reports whether it has. The hook is in their macro.
//@ JS_CallInternal d34406 after "CASE(opcode):"
//@     if (likely(run_comparison(rt, &pc, &sp, opcode))) { BREAK; }
INLINE bool run_comparison(JSRuntime *rt, uint8_t **pc, JSValue **sp, int op) {
    JSValue a = (*sp)[-2], b = (*sp)[-1];
    int holds = op == OP_strict_eq || op == OP_strict_neq ? strictly_equal(a, b)
                : op == OP_eq || op == OP_neq             ? loosely_equal(a, b)
                                                          : in_order(a, b, op);
    if (unlikely(holds == UNDECIDED))
        return false;
    JS_FreeValueRT(rt, a);
    JS_FreeValueRT(rt, b);
    *sp -= 2;
    use_condition(pc, sp, holds != (op == OP_strict_neq || op == OP_neq));
    return true;
}

// Returns the string for the operand of OP_push_atom_value, without a reference, or NULL.
INLINE JSString *literal_at(JSRuntime *rt, const uint8_t *operand) {
    JSAtom atom = get_u32(operand);
    if (unlikely(__JS_AtomIsTaggedInt(atom)))
        return NULL;
    JSString *literal = rt->atom_array[atom];
    return likely(literal->atom_type == JS_ATOM_TYPE_STRING) ? literal : NULL;
}

// Runs OP_push_atom_value, together with an === that follows, and reports whether it has.
//@ JS_CallInternal d34406 after "CASE(OP_push_atom_value):"
//@     if (likely(run_literal(rt, &pc, &sp))) { BREAK; }
INLINE bool run_literal(JSRuntime *rt, uint8_t **pc, JSValue **sp) {
    JSString *literal = literal_at(rt, *pc);
    if (unlikely(!literal))
        return false;
    if ((*pc)[4] == OP_strict_eq && !IS(STRING_ROPE, (*sp)[-1])) {
        JSValue value = *--*sp;
        bool equal = IS(STRING, value) && equal_strings(AS_STRING(value), literal);
        JS_FreeValueRT(rt, value);
        *pc += 5;
        use_condition(pc, sp, equal);
    } else {
        *(*sp)++ = js_dup(JS_MKPTR(JS_TAG_STRING, literal));
        *pc += 4;
    }
    return true;
}

// Returns whether a value is truthy, or UNDECIDED.
INLINE int is_truthy(JSValueConst value) {
    if ((uint32_t)JS_VALUE_GET_TAG(value) <= JS_TAG_UNDEFINED)
        return AS_INT(value) != 0;
    if (IS(OBJECT, value))
        return !AS_OBJECT(value)->is_HTMLDDA;
    return IS(STRING, value) ? AS_STRING(value)->len > 0 : UNDECIDED;
}

// Runs OP_dup with the test that uses its copy, and reports whether it has. Those are the tests of
// && and ||, and the cases of a switch.
//@ JS_CallInternal d34406 after "CASE(OP_dup):"
//@     if (run_test_of_copy(rt, &pc, &sp)) { BREAK; }
INLINE bool run_test_of_copy(JSRuntime *rt, uint8_t **pc, JSValue **sp) {
    JSValue value = (*sp)[-1];
    uint8_t *at = *pc;
    if (*at == OP_if_false8 || *at == OP_if_true8) {
        int truthy = is_truthy(value);
        if (truthy == UNDECIDED)
            return false;
        if (truthy == (*at == OP_if_true8)) {
            *pc = at + 1 + (int8_t)at[1];
        } else if (at[2] == OP_drop) {
            JS_FreeValueRT(rt, *--*sp);
            *pc = at + 3;
        } else {
            *pc = at + 2;
        }
        return true;
    }
    if (*at != OP_push_atom_value || at[5] != OP_strict_eq || IS(STRING_ROPE, value))
        return false;
    JSString *literal = literal_at(rt, at + 1);
    if (!literal)
        return false;
    *pc = at + 6;
    use_condition(pc, sp, IS(STRING, value) && equal_strings(AS_STRING(value), literal));
    return true;
}

// Runs a branch whose condition is on the stack, and reports whether it has.
//@ JS_CallInternal d34406 after "CASE(OP_if_false8):"
//@     if (likely(run_branch(rt, &pc, &sp, false))) { BREAK; }
//@ JS_CallInternal d34406 after "CASE(OP_if_true8):"
//@     if (likely(run_branch(rt, &pc, &sp, true))) { BREAK; }
INLINE bool run_branch(JSRuntime *rt, uint8_t **pc, JSValue **sp, bool taken_if) {
    int truthy = is_truthy((*sp)[-1]);
    if (unlikely(truthy == UNDECIDED))
        return false;
    JS_FreeValueRT(rt, *--*sp);
    *pc += truthy == taken_if ? (int8_t)**pc : 1;
    return true;
}

// Runs OP_is_undefined_or_null, which ?. and ?? use, together with its branch.
//@ JS_CallInternal d34406 after "CASE(OP_is_undefined_or_null):"
//@     run_test_for_nullish(rt, &pc, &sp);
//@     BREAK;
INLINE void run_test_for_nullish(JSRuntime *rt, uint8_t **pc, JSValue **sp) {
    JSValue value = *--*sp;
    JS_FreeValueRT(rt, value);
    use_condition(pc, sp, is_nullish(value));
}

// Runs OP_typeof, together with a comparison with a literal that follows.
//@ JS_CallInternal d34406 after "CASE(OP_typeof):"
//@     run_typeof(ctx, &pc, &sp);
//@     BREAK;
INLINE void run_typeof(JSContext *ctx, uint8_t **pc, JSValue **sp) {
    JSValue value = *--*sp;
    JSAtom type = js_operator_typeof(ctx, value);
    JS_FreeValue(ctx, value);
    uint8_t *at = *pc;
    if (*at == OP_push_atom_value && (at[5] == OP_strict_eq || at[5] == OP_strict_neq) && literal_at(ctx->rt, at + 1)) {
        *pc = at + 6;
        use_condition(pc, sp, (type == get_u32(at + 1)) == (at[5] == OP_strict_eq));
    } else {
        *(*sp)++ = js_dup(JS_MKPTR(JS_TAG_STRING, ctx->rt->atom_array[type]));
    }
}
