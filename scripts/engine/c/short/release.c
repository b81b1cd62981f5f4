// The most common objects are freed at once. The engine would move each one through a queue.

// The queue keeps a long chain of objects from exhausting the stack, so it takes the rest of one.
#define DEEPEST_RELEASE 32

static void release_object(JSRuntime *rt, JSObject *object, int depth);

INLINE bool is_simple_to_free(JSObject *object) {
    int class_id = object->class_id;
    return (class_id == JS_CLASS_OBJECT || class_id == JS_CLASS_ARRAY || class_id == JS_CLASS_BYTECODE_FUNCTION) &&
           !object->first_weak_ref;
}

INLINE void release_member(JSRuntime *rt, JSValue value, int depth) {
    if (!JS_VALUE_HAS_REF_COUNT(value) || --JS_REF_COUNT(JS_VALUE_GET_PTR(value)) > 0)
        return;
    if (IS(OBJECT, value) && depth < DEEPEST_RELEASE && is_simple_to_free(AS_OBJECT(value)))
        release_object(rt, AS_OBJECT(value), depth + 1);
    else
        js_free_value_rt(rt, value);
}

static void release_object(JSRuntime *rt, JSObject *object, int depth) {
    remove_gc_object(&object->header);
    JSShape *shape = object->shape;
    JSShapeProperty *entry = get_shape_prop(shape);
    for (JSProperty *property = object->prop, *end = property + shape->prop_count; property < end; property++, entry++) {
        if (unlikely(entry->flags & JS_PROP_TMASK))
            free_property(rt, property, entry->flags);
        else
            release_member(rt, property->u.value, depth);
    }
    if (object->class_id == JS_CLASS_ARRAY) {
        for (uint32_t n = 0; n < object->u.array.count; n++)
            release_member(rt, object->u.array.u.values[n], depth);
        js_free_rt(rt, object->u.array.u.values);
    } else if (object->class_id == JS_CLASS_BYTECODE_FUNCTION) {
        js_bytecode_function_finalizer(rt, JS_MKPTR(JS_TAG_OBJECT, object));
    }
    js_free_rt(rt, object->prop);
    js_free_rt(rt, object);
    js_free_shape(rt, shape);
}

// Frees a value without references, and reports whether it has. Meanwhile, the phase makes the
// engine queue the other objects.
//@ js_free_value_rt 0e3bd0
//@     if (release_value(rt, v)) return;
INLINE bool release_value(JSRuntime *rt, JSValue value) {
    if (!IS(OBJECT, value) || rt->gc_phase != JS_GC_PHASE_NONE || !is_simple_to_free(AS_OBJECT(value)))
        return false;
    rt->gc_phase = JS_GC_PHASE_DECREF;
    release_object(rt, AS_OBJECT(value), 0);
    rt->gc_phase = JS_GC_PHASE_NONE;
    if (!list_empty(&rt->gc_zero_ref_count_list))
        free_zero_refcount(rt);
    return true;
}
