package csvfile

import (
	"net/netip"
	"strconv"
	"strings"
)

// Mark is what stands before the decimals of a number.
type Mark int

// The decimal marks.
const (
	Unknown Mark = iota
	Point
	Comma
)

// number is a field that was read as a number.
type number struct {
	literal string // as SQL writes it
	whole   bool
	// code is set if the field says more than the number: it has leading zeros, a plus sign or too
	// many digits, or it is an article number such as 12E3.
	code bool
}

const (
	// realDigits is enough to tell all floating-point numbers apart.
	realDigits = 17
	// exactDigits is how many digits of any whole number a floating-point number keeps.
	exactDigits = 15
)

// parseNumber reads a number such as -1234.5, 1.234,5, 1 234 or 1,2E+03.
func parseNumber(text string, mark Mark) (n number, ok bool) {
	text = strings.TrimSpace(text)
	sign := ""
	if rest, cut := cutAny(text, "-", "−"); cut {
		text, sign = rest, "-"
	} else {
		text, n.code = strings.CutPrefix(text, "+")
	}
	if text == "" || !isDigits(text[:1]) && text[0] != '.' && text[0] != ',' {
		return n, false
	}
	exponent, power, signed := "", "", false
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		text, exponent = text[:at], text[at:]
		power, signed = cutAny(exponent[1:], "+", "-")
	}
	decimal, group := ".", ","
	if mark == Comma {
		decimal, group = group, decimal
	}
	digits, decimals, marked := strings.Cut(text, decimal)
	if digits == "" && marked {
		digits = "0"
	}
	if digits, ok = ungrouped(digits, group); !ok || marked && !isDigits(decimals) || exponent != "" && !isDigits(power) {
		return n, false
	}
	n.code = n.code || len(digits) > 1 && digits[0] == '0' || exponent != "" && !signed && !marked
	n.literal, n.whole = sign+digits, !marked && exponent == ""
	if n.whole {
		_, err := strconv.ParseInt(n.literal, 10, 64)
		n.code = n.code || err != nil
		return n, true
	}
	if marked {
		n.literal += "." + decimals
	}
	n.literal += exponent
	n.code = n.code || len(strings.Trim(digits+decimals, "0")) > realDigits
	return n, true
}

// ungrouped returns digits without what separates their thousands.
func ungrouped(text, group string) (digits string, ok bool) {
	if isDigits(text) {
		return text, true
	}
	for _, separator := range []string{group, " ", "\u00a0", "\u202f", "'", "’"} {
		if !strings.Contains(text, separator) {
			continue
		}
		groups := strings.Split(text, separator)
		for n, g := range groups {
			if !isDigits(g) || len(g) > 3 || n > 0 && len(g) < 3 || n == 0 && g[0] == '0' {
				return "", false
			}
		}
		return strings.Join(groups, ""), true
	}
	return "", false
}

func cutAny(text string, prefixes ...string) (rest string, cut bool) {
	for _, prefix := range prefixes {
		if rest, cut = strings.CutPrefix(text, prefix); cut {
			break
		}
	}
	return rest, cut
}

func isDigits(text string) bool {
	for n := range len(text) {
		if text[n] < '0' || text[n] > '9' {
			return false
		}
	}
	return text != ""
}

// isNumber reports whether a text is a number with any decimal mark.
func isNumber(text string) bool {
	_, point := parseNumber(text, Point)
	_, comma := parseNumber(text, Comma)
	return point || comma
}

// isBlob reports whether a text has the form x'00ff'.
func isBlob(text string) bool {
	digits, begins := cutAny(text, "x'", "X'")
	digits, ends := strings.CutSuffix(digits, "'")
	return begins && ends && len(digits)%2 == 0 && strings.Trim(digits, "0123456789abcdefABCDEF") == ""
}

// truth returns 1 for TRUE and 0 for FALSE.
func truth(text string) (literal string, ok bool) {
	if text = strings.TrimSpace(text); strings.EqualFold(text, "true") {
		return "1", true
	}
	return "0", strings.EqualFold(text, "false")
}

// isAddress reports whether a text is an IPv4 address, which can look like a number with thousands.
func isAddress(text string) bool {
	_, err := netip.ParseAddr(strings.TrimSpace(text))
	return err == nil
}
