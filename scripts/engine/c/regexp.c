// QuickJS-NG's regular expressions, with greedy loops that need constant memory.
//
// For each character that .* has passed, the matcher pushes a state of three words: the instruction
// to go back to, the position in the text, and a link. So a data URL of 5 MB would not fit into
// 128 MiB. If such states differ only in evenly spaced positions, we keep the first one, and a
// series on top of it. A series has the distance, the last position, and a link.
//
// ../edits.go puts these macros into lre_exec_backtrack, whose variables they use.

#define SERIES 3 // the type of state that the matcher doesn't use

// Adds the state (pc1, cptr) to a series and ends the instruction, if that is possible.
#define PUSH_TO_SERIES                                                                            \
    if (sp == bp && bp != s->stack_buf) {                                                         \
        intptr_t distance = cptr - sp[-2].ptr;                                                    \
        if (sp[-1].bp.type == SERIES && sp[-6].ptr == pc1 && sp[-3].val == distance) {            \
            sp[-2].ptr += distance;                                                               \
            break;                                                                                \
        }                                                                                         \
        if (sp[-1].bp.type == RE_EXEC_STATE_SPLIT && sp[-3].ptr == pc1 && distance != 0) {        \
            CHECK_STACK_SPACE(3);                                                                 \
            sp[0].val = distance;                                                                 \
            sp[1].ptr = (uint8_t *)cptr;                                                          \
            sp[2] = (StackElem){.bp = {.val = bp - s->stack_buf, .type = SERIES}};                \
            bp = sp += 3;                                                                         \
            break;                                                                                \
        }                                                                                         \
    }

// Goes back to the last state of a series, if one is on top of the stack.
#define POP_FROM_SERIES                                                                           \
    if (sp[-1].bp.type == SERIES) {                                                               \
        pc = sp[-6].ptr;                                                                          \
        cptr = sp[-2].ptr;                                                                        \
        sp[-2].ptr -= sp[-3].val;                                                                 \
        if (sp[-2].ptr == sp[-5].ptr)                                                             \
            bp = sp -= 3;                                                                         \
        break;                                                                                    \
    }

// A loop such as a{2,} stops counting after its minimum, so that its states form a series. No text
// has 2^30 characters.
#define MUST_COUNT (val2 >= limit || limit <= 1 << 30)

#include "libregexp.c"

#include "short/search.c"
