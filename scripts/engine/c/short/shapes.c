// Objects get their properties through a cache of transitions between shapes.
//
// The engine changes a shape in place if only one object has it. So {a, b, c} leaves no shapes for
// {a} and {a, b} behind, and the next such object builds them again. The cache holds references,
// which keep those shapes, and make the engine copy them before a change.

// Larger objects are dictionaries, whose shapes are too large to copy for each property.
#define MOST_CACHED_PROPERTIES 48

// A short run in a fresh guest would only dirty the pages of the cache and of the shapes.
#ifndef MISSES_BEFORE_CACHING // tests have short programs
#define MISSES_BEFORE_CACHING 1000
#endif

// Objects that are one of a kind would copy their shape for each property.
#define MISSES_IN_A_ROW 4

INLINE uint32_t transition_hash(JSShape *from, JSAtom name) { return (from->hash + name) * 0x9e3779b1; }

INLINE Transition *transition_at(JSRuntime *rt, uint32_t hash) { return &rt->caches.transitions[hash >> (32 - TRANSITION_BITS)]; }

// Returns the cached shape that follows another one, or NULL. If there is one, from lacks the name.
INLINE JSShape *cached_successor(JSRuntime *rt, JSShape *from, JSAtom name, int flags) {
    Transition *t = transition_at(rt, transition_hash(from, name));
    return t->from == from && t->name == name && t->flags == flags ? t->to : NULL;
}

// Takes the shapes of a transition.
static void replace_transition(JSRuntime *rt, Transition *place, Transition t) {
    Transition old = *place;
    *place = t;
    js_free_shape_null(rt, old.from);
    js_free_shape_null(rt, old.to);
}

//@ JS_RunGC 70028b
//@     forget_transitions(rt);
static void forget_transitions(JSRuntime *rt) {
    rt->caches.missed_transitions = 0;
    for (int n = 0; n < countof(rt->caches.transitions); n++) {
        Transition *t = &rt->caches.transitions[n];
        if (t->from || t->misses) // a write would dirty the page
            replace_transition(rt, t, (Transition){0});
    }
}

// Returns a reference to the shape with one more property, or throws and returns NULL.
static JSShape *new_successor(JSContext *ctx, JSShape *from, JSAtom name, int flags) {
    JSShape *to = find_hashed_shape_prop(ctx->rt, from, name, flags);
    if (to)
        return js_dup_shape(to);
    to = js_clone_shape(ctx, from);
    if (!to)
        return NULL;
    to->is_hashed = true;
    js_shape_hash_link(ctx->rt, to);
    if (add_shape_property(ctx, &to, NULL, name, flags) < 0) {
        js_free_shape(ctx->rt, to);
        return NULL;
    }
    return to;
}

// Counts a miss, and caches a transition that is frequent. It returns false if it has thrown.
OUTLINE bool learn_transition(JSContext *ctx, JSObject *object, JSAtom name, int flags) {
    if (ctx->rt->caches.missed_transitions < MISSES_BEFORE_CACHING) {
        ctx->rt->caches.missed_transitions++;
        return true;
    }
    JSShape *from = object->shape;
    uint32_t hash = transition_hash(from, name);
    Transition *t = transition_at(ctx->rt, hash);
    if (t->missed != (uint16_t)hash) {
        t->missed = hash;
        t->misses = 0;
    }
    if (++t->misses < MISSES_IN_A_ROW || find_own_property1(object, name))
        return true;
    JSShape *to = new_successor(ctx, from, name, flags);
    if (!to)
        return false;
    replace_transition(ctx->rt, t, (Transition){js_dup_shape(from), to, name, flags});
    return true;
}

// Gives an object its cached successor. It returns the new property, or throws and returns NULL.
INLINE JSProperty *follow_transition(JSContext *ctx, JSObject *object, JSShape *to) {
    JSShape *from = object->shape;
    if (to->prop_size != from->prop_size) {
        JSProperty *resized = js_malloc(ctx, to->prop_size * sizeof(JSProperty));
        if (unlikely(!resized))
            return NULL;
        memcpy(resized, object->prop, from->prop_count * sizeof(JSProperty));
        js_free(ctx, object->prop);
        object->prop = resized;
    }
    object->shape = js_dup_shape(to);
    JS_REF_COUNT(from)--; // the cache has another reference
    return &object->prop[from->prop_count];
}

// Reports whether it has done the work of add_property, and sets that function's result.
//@ add_property 2d43ed after "if (sh->is_hashed) {"
//@     JSProperty *added;
//@     if (add_by_transition(ctx, p, prop, prop_flags, &added)) return added;
INLINE bool add_by_transition(JSContext *ctx, JSObject *object, JSAtom name, int flags, JSProperty **added) {
    JSShape *to = cached_successor(ctx->rt, object->shape, name, flags);
    if (likely(to)) {
        *added = follow_transition(ctx, object, to);
        return true;
    }
    *added = NULL;
    return object->shape->prop_count < MOST_CACHED_PROPERTIES && !learn_transition(ctx, object, name, flags);
}

// Reports whether it has defined a new property of an ordinary object. It then takes the value,
// and sets the result of JS_DefinePropertyValue.
//@ JS_DefinePropertyValue c565a9
//@     int defined;
//@     if (define_by_transition(ctx, this_obj, prop, val, flags, &defined)) return defined;
INLINE bool define_by_transition(JSContext *ctx, JSValueConst holder, JSAtom name, JSValue value, int flags, int *result) {
    if (!IS(OBJECT, holder) || flags & ~(JS_PROP_C_W_E | JS_PROP_THROW))
        return false;
    JSObject *object = AS_OBJECT(holder);
    if (object->is_exotic || object->is_prototype || !object->extensible)
        return false;
    JSShape *to = cached_successor(ctx->rt, object->shape, name, flags & JS_PROP_C_W_E);
    if (!to)
        return false;
    JSProperty *added = follow_transition(ctx, object, to);
    if (likely(added))
        added->u.value = value;
    else
        JS_FreeValue(ctx, value);
    *result = added ? true : -1;
    return true;
}
