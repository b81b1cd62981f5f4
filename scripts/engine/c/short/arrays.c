// Dense arrays are read, iterated and extended without looking up properties.

// Returns the length of an array, or -1 for other values.
//@ js_get_length32 7ba8d4
//@     if (array_length(obj) >= 0) return *pres = array_length(obj), 0;
//@ js_get_length64 c71e53
//@     if (array_length(obj) >= 0) return *pres = array_length(obj), 0;
INLINE int32_t array_length(JSValueConst value) {
    if (!IS(OBJECT, value) || AS_OBJECT(value)->class_id != JS_CLASS_ARRAY)
        return -1;
    JSValue length = AS_OBJECT(value)->prop[0].u.value;
    return IS(INT, length) ? AS_INT(length) : -1;
}

// Reports whether defining an element adds it to the end of a dense array.
//@ JS_DefinePropertyValueValue 9c5a1e
//@     if (is_next_element(this_obj, prop, flags)) return add_fast_array_element(ctx, AS_OBJECT(this_obj), val, flags);
INLINE bool is_next_element(JSValueConst holder, JSValueConst index, int flags) {
    if (!IS(OBJECT, holder) || !IS(INT, index) || (flags & ~JS_PROP_THROW) != JS_PROP_C_W_E)
        return false;
    JSObject *array = AS_OBJECT(holder);
    return IS_DENSE_ARRAY(array) && array->extensible && AS_INT(index) == array->u.array.count;
}

// Returns the capacity for a small array that grows by one element. The engine would move its
// elements nine times until it has 28.
//@ expand_fast_array 16f20d after "new_size = max_uint32(new_len, new_size);"
//@     if (new_len == old_size + 1 && old_size > 0 && old_size < 32) new_size = small_capacity(old_size);
INLINE uint32_t small_capacity(uint32_t old_size) { return 2 * old_size + 2; }

// Returns the next element for `for … of`, if the engine's own iterator runs over a dense array.
//@ js_for_of_next bdf220
//@     sp[0] = next_element(sp[offset], sp[offset + 1]);
//@     if (!JS_IsUninitialized(sp[0])) return sp[1] = JS_FALSE, 0;
INLINE JSValue next_element(JSValueConst iterator, JSValueConst method) {
    if (!IS(OBJECT, iterator) || AS_OBJECT(iterator)->class_id != JS_CLASS_ARRAY_ITERATOR || !IS(OBJECT, method))
        return NOT_HANDLED;
    JSObject *next = AS_OBJECT(method);
    if (next->class_id != JS_CLASS_C_FUNCTION || next->u.cfunc.c_function.iterator_next != js_array_iterator_next)
        return NOT_HANDLED;
    JSArrayIteratorData *state = AS_OBJECT(iterator)->u.array_iterator_data;
    if (state->kind != JS_ITERATOR_KIND_VALUE || !IS(OBJECT, state->obj))
        return NOT_HANDLED;
    JSObject *array = AS_OBJECT(state->obj);
    if (!IS_DENSE_ARRAY(array) || state->idx >= array->u.array.count)
        return NOT_HANDLED;
    return js_dup(array->u.array.u.values[state->idx++]);
}
