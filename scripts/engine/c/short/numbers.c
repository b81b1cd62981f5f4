// Numbers with few digits are printed and read with one multiplication or division. The engine
// would use big integers, and the C library emulated arithmetic with 128 bits.

#define MOST_DECIMALS 6

// Decimals with so many digits all become different doubles, and their digits are an exact integer.
#define EXACT_DIGITS 15

// js_atod ignores further digits, although they can decide how a number is rounded.
#define ATOD_DIGITS 38

static const double powers_of_ten[EXACT_DIGITS + 1] = {
    1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
};

static JSValue print_digits(JSContext *ctx, bool negative, uint64_t digits, int decimals) {
    char text[EXACT_DIGITS + 2], *end = text + sizeof text, *start = end;
    for (int n = 0; digits > 0 || n <= decimals; n++, digits /= 10) {
        if (n > 0 && n == decimals)
            *--start = '.';
        *--start = '0' + digits % 10;
    }
    if (negative)
        *--start = '-';
    return js_new_string8_len(ctx, start, end - start);
}

// Returns the shortest text that identifies a number.
//@ js_dtoa2 c87995
//@     if (radix == 10 && flags == JS_DTOA_FORMAT_FREE) SHORTCUT(print_shortest(ctx, d));
static JSValue print_shortest(JSContext *ctx, double number) {
    int decimals = MOST_DECIMALS;
    double scaled = rint(fabs(number) * powers_of_ten[decimals]);
    if (!(scaled < powers_of_ten[EXACT_DIGITS] && scaled / powers_of_ten[decimals] == fabs(number)))
        return NOT_HANDLED;
    uint64_t digits = scaled;
    for (; decimals > 0 && digits % 10 == 0; decimals--)
        digits /= 10;
    return print_digits(ctx, number < 0, digits, decimals);
}

// Returns the result of toFixed. Below 1e12, the product is off by less than 0.001, so it rounds
// like the exact one unless it is near a half.
//@ js_dtoa2 c87995
//@     if (radix == 10 && flags == JS_DTOA_FORMAT_FRAC) SHORTCUT(print_fixed(ctx, d, n_digits));
static JSValue print_fixed(JSContext *ctx, double number, int decimals) {
    if (decimals > MOST_DECIMALS)
        return NOT_HANDLED;
    double scaled = fabs(number) * powers_of_ten[decimals], rounded = rint(scaled);
    if (!(rounded < 1e12 && fabs(scaled - rounded) < 0.499))
        return NOT_HANDLED;
    return print_digits(ctx, number < 0, rounded, decimals);
}

// Returns the value of a valid number in JSON.
//@ json_parse_number 6bf874 after "s->token.val = TOK_NUMBER;"
//@     s->token.u.num.val = read_number(p_start, *pp = p);
//@     return 0;
static JSValue read_number(const uint8_t *start, const uint8_t *end) {
    bool negative = *start == '-';
    const uint8_t *at = start + negative, *point = end - 1;
    int64_t digits = 0;
    for (bool few = end - at <= EXACT_DIGITS; few && at < end && (is_digit(*at) || *at == '.'); at++) {
        if (*at == '.')
            point = at;
        else
            digits = digits * 10 + (*at - '0');
    }
    if (end - start > ATOD_DIGITS)
        return js_number(strtod((const char *)start, NULL));
    if (at < end) {
        JSATODTempMem memory;
        return js_number(js_atod((const char *)start, NULL, 10, 0, &memory));
    }
    double number = digits / powers_of_ten[end - 1 - point];
    return js_number(negative ? -number : number);
}
