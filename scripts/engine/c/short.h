// What the short paths in short/ have in common. engine.c includes this before the engine.
//
// A short path handles one plain case, and leaves all others to the engine. It must give the
// engine's result, and call the script's code in the same order. ../hooks.go explains the lines
// that begin with //@.
//
// A function that returns a value returns NOT_HANDLED before it has changed anything. It takes none
// of its arguments, unless its comment says so.

#define NOT_HANDLED JS_UNINITIALIZED

// Ends the engine's function if a short path has a result.
#define SHORTCUT(call)                    \
    {                                     \
        JSValue handled = call;           \
        if (!JS_IsUninitialized(handled)) \
            return handled;               \
    }

#define INLINE static inline __attribute__((always_inline))
#define OUTLINE static __attribute__((noinline))

#define IS(tag, value) (JS_VALUE_GET_TAG(value) == JS_TAG_##tag)
#define AS_OBJECT JS_VALUE_GET_OBJ
#define AS_STRING JS_VALUE_GET_STRING
#define AS_INT JS_VALUE_GET_INT

// A dense array has its elements in u.array. Its length may exceed their count.
#define IS_DENSE_ARRAY(object) ((object)->class_id == JS_CLASS_ARRAY && (object)->fast_array)

// The freed blocks of one size; see short/blocks.c.
typedef struct {
    void **first; // each begins with the address of the next
    uint32_t count;
} KeptBlocks;

// The shape that an object gets with one more property; see short/shapes.c.
typedef struct {
    struct JSShape *from, *to;
    JSAtom name;
    uint8_t flags;
    uint8_t misses;  // how often in a row one transition wasn't found here
    uint16_t missed; // a part of its hash
} Transition;

#define BLOCK_SIZES 31
#define TRANSITION_BITS 10

// Each runtime has these caches. A collection empties them, so they are in no snapshot. Until then,
// a cached shape keeps its prototype, which counts as garbage does.
typedef struct {
    KeptBlocks blocks[BLOCK_SIZES];
    uint32_t missed_transitions;              // since the last collection
    struct JSShape *closure_shapes[4];        // see short/closures.c
    struct JSObject *intact_regexp_prototype; // see short/matches.c
    Transition transitions[1 << TRANSITION_BITS];
} Caches;
