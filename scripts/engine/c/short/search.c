// A search skips the places of a text whose character can't begin a match.
//
// The compiler puts the set of those characters behind the last instruction of a pattern. The set
// is exact or too large, so it only saves the matcher attempts that would fail.

#define HAS_FIRST_SET (1 << 14) // a bit of the flags that the engine doesn't use
#define SEARCH_LOOP_BYTES 11    // of the instructions that try each place, unless the flag y is set
#define MOST_STEPS 200          // of the analysis; they also end its loops

// The ASCII characters that can begin a match. All others may.
typedef struct {
    uint8_t bits[16];
} FirstSet;

static inline bool may_begin(const FirstSet *set, uint32_t c) { return c >= 128 || set->bits[c / 8] >> c % 8 & 1; }

static void add_range(FirstSet *set, uint32_t low, uint32_t high, bool ignores_case) {
    for (uint32_t c = low; c <= high && c < 128; c++) {
        uint32_t other = ignores_case && (c | 32) >= 'a' && (c | 32) <= 'z' ? c ^ 32 : c;
        set->bits[c / 8] |= 1 << c % 8;
        set->bits[other / 8] |= 1 << other % 8;
    }
}

// Adds the first characters of all ways through some code. It returns false if a way may take any
// character, or none.
static bool add_first_characters(FirstSet *set, const uint8_t *pc, int *steps) {
    while (--*steps > 0) {
        const uint8_t *next = pc + reopcode_info[*pc].size;
        switch (*pc) {
        case REOP_char:
        case REOP_char_i:
            add_range(set, get_u16(pc + 1), get_u16(pc + 1), *pc == REOP_char_i);
            return true;
        case REOP_range:
        case REOP_range_i:
            for (int n = 0; n < get_u16(pc + 1); n++)
                add_range(set, get_u16(next + 4 * n), get_u16(next + 4 * n + 2), *pc == REOP_range_i);
            return true;
        case REOP_space:
            add_range(set, '\t', '\r', false);
            add_range(set, ' ', ' ', false);
            return true;
        case REOP_split_goto_first:
        case REOP_split_next_first:
            if (!add_first_characters(set, next + (int32_t)get_u32(pc + 1), steps))
                return false;
            break;
        case REOP_goto:
        case REOP_lookahead: // both assertions can only rule out more
        case REOP_negative_lookahead:
            next += (int32_t)get_u32(pc + 1);
            break;
        case REOP_line_start:
        case REOP_line_start_m:
        case REOP_save_start:
        case REOP_save_end:
        case REOP_save_reset:
        case REOP_set_i32:
        case REOP_set_char_pos:
        case REOP_word_boundary:
        case REOP_not_word_boundary:
            break;
        default:
            return false;
        }
        pc = next;
    }
    return false;
}

// Adds the set to the code of a pattern, if there is one. It returns false if memory is short.
//@ lre_compile 9ab373 before "s->byte_code.buf[RE_HEADER_CAPTURE_COUNT] ="
//@     if (!append_first_set(&s->byte_code, is_sticky)) { re_parse_out_of_memory(s); goto error; }
static bool append_first_set(DynBuf *code, bool sticky) {
    FirstSet set = {0};
    int steps = MOST_STEPS;
    if (!add_first_characters(&set, code->buf + RE_HEADER_LEN + (sticky ? 0 : SEARCH_LOOP_BYTES), &steps))
        return true;
    put_u16(code->buf + RE_HEADER_FLAGS, lre_get_flags(code->buf) | HAS_FIRST_SET);
    return dbuf_put(code, set.bits, sizeof set.bits) == 0;
}

// Returns the next place from which a match may begin, or the end of the text.
static inline const uint8_t *next_candidate(REExecContext *text, const FirstSet *set, const uint8_t *at) {
    if (text->cbuf_type == 0) {
        while (at < text->cbuf_end && !may_begin(set, *at))
            at++;
    } else {
        while (at < text->cbuf_end && !may_begin(set, get_u16(at)))
            at += 2;
    }
    return at;
}

// Returns the result of the matcher for a pattern with a set. Without the loop, which the node
// also removes from a pattern that begins with ^, only one place counts.
static int search_with_set(REExecContext *text, uint8_t **capture, const uint8_t *pattern, const uint8_t *at) {
    const uint8_t *code = pattern + RE_HEADER_LEN;
    const FirstSet *set = (const FirstSet *)(code + get_u32(pattern + RE_HEADER_BYTECODE_LEN)) - 1;
    if (*code != REOP_split_goto_first) {
        bool may_match = at < text->cbuf_end && may_begin(set, text->cbuf_type == 0 ? *at : get_u16(at));
        return may_match ? lre_exec_backtrack(text, capture, code, at) : 0;
    }
    while ((at = next_candidate(text, set, at)) < text->cbuf_end) {
        int found = lre_exec_backtrack(text, capture, code + SEARCH_LOOP_BYTES, at);
        if (found)
            return found;
        for (int n = 0; n < 2 * text->capture_count; n++)
            capture[n] = NULL;
        uint32_t skipped;
        GET_CHAR(skipped, at, text->cbuf_end, text->cbuf_type);
        (void)skipped;
    }
    return 0;
}

// Reports whether a pattern has a set, and then sets the result of the matcher.
//@ lre_exec 230434 before "ret = lre_exec_backtrack("
//@     if (!search(s, capture, bc_buf, cptr, &ret))
static bool search(REExecContext *text, uint8_t **capture, const uint8_t *pattern, const uint8_t *at, int *found) {
    bool has_set = lre_get_flags(pattern) & HAS_FIRST_SET;
    if (has_set)
        *found = search_with_set(text, capture, pattern, at);
    return has_set;
}
