// Freed blocks wait in a list for each size, so that an allocation takes a few instructions.
//
// They still count as allocated. A collection returns them to the engine's arenas, and so does
// js_malloc_rt before it fails.

_Static_assert(BLOCK_SIZES == JS_ARENA_BLOCK_SIZE_COUNT, "short.h");

// For each size. More would save little time, and make a fresh guest dirty more pages.
#define MOST_KEPT 128

INLINE bool is_small_size(size_t size) { return size - 1 < JS_ARENA_MAX_SMALL_SIZE - sizeof(JSMallocBlockHeader); }

INLINE bool is_small_block(void *block) { return js_rc(block)->u.block_idx != JS_ARENA_FREE_NIL; }

OUTLINE void return_block(JSRuntime *rt, void *block) {
    rt->malloc_state.malloc_count--;
    rt->malloc_state.malloc_size -= js_arena_usable_size(rt, block) + MALLOC_OVERHEAD;
    js_arena_free(rt, block);
}

// Reports whether there were any.
//@ JS_RunGC 70028b after "gc_free_cycles(rt);"
//@     return_kept_blocks(rt);
static bool return_kept_blocks(JSRuntime *rt) {
    bool any = false;
    for (KeptBlocks *kept = rt->caches.blocks; kept < rt->caches.blocks + BLOCK_SIZES; kept++) {
        for (; kept->count > 0; kept->count--) {
            void **block = kept->first;
            kept->first = *block;
            return_block(rt, block);
            any = true;
        }
    }
    return any;
}

OUTLINE void *new_block(JSRuntime *rt, size_t size) {
    JSMallocState *state = &rt->malloc_state;
    if (size == 0)
        return NULL;
    do {
        void *block = state->malloc_size + size > state->malloc_limit - 1 ? NULL : js_arena_malloc(rt, size);
        if (block) {
            state->malloc_count++;
            state->malloc_size += js_arena_usable_size(rt, block) + MALLOC_OVERHEAD;
            return block;
        }
    } while (return_kept_blocks(rt));
    return NULL;
}

//@ js_malloc_rt 49bf23
//@     return take_block(rt, size);
INLINE void *take_block(JSRuntime *rt, size_t size) {
    if (likely(is_small_size(size))) {
        KeptBlocks *kept = &rt->caches.blocks[arena_get_size_index(size + sizeof(JSMallocBlockHeader))];
        void **block = kept->first;
        if (likely(block)) {
            kept->first = *block;
            kept->count--;
            return block;
        }
    }
    return new_block(rt, size);
}

//@ js_free_rt be1699
//@     return keep_block(rt, ptr);
INLINE void keep_block(JSRuntime *rt, void *block) {
    if (!block)
        return;
    if (likely(is_small_block(block))) {
        KeptBlocks *kept = &rt->caches.blocks[js_rc(block)->block_size_idx];
        if (likely(kept->count < MOST_KEPT)) {
            *(void **)block = kept->first;
            kept->first = block;
            kept->count++;
            return;
        }
    }
    return_block(rt, block);
}

//@ js_mallocz_rt c2c1f4
//@     return take_cleared_block(rt, size);
INLINE void *take_cleared_block(JSRuntime *rt, size_t size) {
    if (!is_small_size(size))
        return js_calloc_rt(rt, 1, size);
    void *block = js_malloc_rt(rt, size);
    return block ? memset(block, 0, size) : NULL;
}

// Reports whether a block is small. *place then gets the result of js_realloc_rt.
//@ js_realloc_rt 69323c after "old_size = js_arena_usable_size(rt, ptr);"
//@     if (resize_small_block(rt, &ptr, old_size, size)) return ptr;
INLINE bool resize_small_block(JSRuntime *rt, void **place, size_t old_size, size_t size) {
    void *block = *place;
    if (!is_small_block(block))
        return false;
    if (size <= old_size)
        return true;
    void *grown = *place = js_malloc_rt(rt, size);
    if (!grown)
        return true;
    JS_REF_COUNT(grown) = JS_REF_COUNT(block);
    JS_GC_TYPE(grown) = JS_GC_TYPE(block);
    JS_GC_MARK(grown) = JS_GC_MARK(block);
    memcpy(grown, block, old_size);
    js_free_rt(rt, block);
    return true;
}
