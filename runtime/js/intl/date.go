package intl

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/intl/cldr"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// dateFormat is Intl.DateTimeFormat.
type dateFormat struct {
	table   *cldr.Table
	zone    zone
	pattern pattern
	// isISO says that it has the calendar iso8601, whose dates are the Gregorian ones. Polyfills of
	// Temporal read its parts. We lack its patterns.
	isISO bool
}

// components are the options that ask for a field, with the token for each value.
var components = []struct {
	field  int
	option string
	tokens map[string]string
}{
	{weekday, "weekday", map[string]string{"narrow": "EEEEE", "short": "E", "long": "EEEE"}},
	{era, "era", map[string]string{"narrow": "GGGGG", "short": "GGG", "long": "GGGG"}},
	{year, "year", map[string]string{"numeric": "y", "2-digit": "yy"}},
	{month, "month", map[string]string{"numeric": "M", "2-digit": "MM", "narrow": "MMMMM", "short": "MMM", "long": "MMMM"}},
	{day, "day", map[string]string{"numeric": "d", "2-digit": "dd"}},
	{dayPeriod, "dayPeriod", map[string]string{"narrow": "BBBBB", "short": "B", "long": "BBBB"}},
	{hour, "hour", map[string]string{"numeric": "h", "2-digit": "hh"}},
	{minute, "minute", map[string]string{"numeric": "m", "2-digit": "mm"}},
	{second, "second", map[string]string{"numeric": "s", "2-digit": "ss"}},
	{fractionalSecond, "fractionalSecondDigits", map[string]string{"1": "S", "2": "SS", "3": "SSS"}},
	{timeZoneName, "timeZoneName", map[string]string{"short": "z", "long": "zzzz", "shortOffset": "O", "longOffset": "OOOO"}},
}

var hourLetters = map[string]byte{"h11": 'K', "h12": 'h', "h23": 'H', "h24": 'k'}

func newDateFormat(l locale, o *options) any {
	f := &dateFormat{table: l.table()}
	if f.isISO = strings.EqualFold(o.keyword("calendar", "ca"), "iso8601"); f.isISO {
		o.show("calendar", "iso8601")
	} else {
		o.only("calendar", "ca", "gregory")
	}
	o.only("numberingSystem", "nu", "latn")
	if o.choice("formatMatcher", "", "basic", "best fit") == "basic" {
		o.lack("formatMatcher", "basic", "best fit")
	}
	name := "UTC"
	if o.has("timeZone") {
		name = o.given["timeZone"]
	}
	var err error
	if f.zone, err = loadZone(name); err != nil {
		o.fail(err)
	}
	o.show("timeZone", f.zone.String())

	cycle, wanted := f.readHourCycle(o), readComponents(o)
	dateStyle, timeStyle := o.choice("dateStyle", "", styles...), o.choice("timeStyle", "", styles...)
	// The methods of Date say what they show: date, time or all.
	purpose := o.given["purpose"]
	styled := dateStyle != "" || timeStyle != ""
	switch {
	case styled && wanted != skeleton{}:
		o.fail(native.TypeError("the options dateStyle and timeStyle don't work with options for single fields, such as hour"))
	case purpose == "date" && timeStyle != "", purpose == "time" && dateStyle != "":
		o.fail(native.TypeError("this method shows only the %s: use toLocaleString for dateStyle and timeStyle together", purpose))
	case styled:
		f.useStyles(dateStyle, timeStyle, hourLetters[cycle])
	default:
		if wanted = wanted.withDefaults(purpose); wanted[hour].letter != 0 {
			wanted[hour].letter = hourLetters[cycle]
		}
		f.pattern = matcherOf(f.table).best(wanted)
	}
	if f.pattern.skeleton()[hour].letter != 0 {
		o.show("hourCycle", cycle)
		o.show("hour12", cycle == "h11" || cycle == "h12")
	}
	if !styled {
		showComponents(o, f.pattern.skeleton())
	}
	o.show("dateStyle", dateStyle)
	o.show("timeStyle", timeStyle)
	return f
}

func (f *dateFormat) readHourCycle(o *options) string {
	o.choice("hourCycle", "", "h11", "h12", "h23", "h24")
	switch o.given["hour12"] {
	case "true":
		return "h12"
	case "false":
		return "h23"
	}
	if cycle := o.keyword("hourCycle", "hc"); hourLetters[cycle] != 0 {
		return cycle
	}
	if f.table.Get("hour") == "h" {
		return "h12"
	}
	return "h23"
}

func readComponents(o *options) skeleton {
	if name := o.given["timeZoneName"]; name == "shortGeneric" || name == "longGeneric" {
		o.lack("timeZoneName", name, "short, long, shortOffset or longOffset")
	}
	var wanted skeleton
	for _, c := range components {
		if text := c.tokens[o.choice(c.option, "", slices.Sorted(maps.Keys(c.tokens))...)]; text != "" {
			wanted[c.field] = token{letter: text[0], width: len(text)}
		}
	}
	return wanted
}

// withDefaults adds the date or the time, if no option has asked for any of their fields.
func (s skeleton) withDefaults(purpose string) skeleton {
	given := func(t token) bool { return t.letter != 0 }
	hasDate, hasTime := slices.ContainsFunc(s[year:dayPeriod], given), slices.ContainsFunc(s[dayPeriod:timeZoneName], given)
	if hasDate && purpose != "time" || hasTime && purpose != "date" {
		return s
	}
	for _, t := range parsePattern(cmp.Or(map[string]string{"time": "hms", "all": "yMdhms"}[purpose], "yMd")) {
		s[t.field()] = t
	}
	return s
}

// showComponents adds the options that describe the fields of the pattern.
func showComponents(o *options, has skeleton) {
	for _, c := range components {
		t := has[c.field]
		if t.letter == 0 || t.letter == 'a' {
			continue
		}
		if c.field == fractionalSecond {
			o.show(c.option, t.width)
			continue
		}
		for value, text := range c.tokens {
			if c.field != timeZoneName {
				t.letter = text[0]
			}
			if t.position() == parsePattern(text)[0].position() {
				o.show(c.option, value)
			}
		}
	}
}

func (f *dateFormat) useStyles(dateStyle, timeStyle string, hourLetter byte) {
	date, clock := parsePattern(f.table.Get("date/"+dateStyle)), parsePattern(f.table.Get("time/"+timeStyle))
	if f.pattern = slices.Concat(date, clock); date != nil && clock != nil {
		f.pattern = combine(f.table.Get("dateTime/"+dateStyle), clock, date)
	}
	if wanted := f.pattern.skeleton(); clock != nil && wanted[hour].letter != hourLetter {
		wanted[hour].letter, wanted[dayPeriod] = hourLetter, token{}
		f.pattern = matcherOf(f.table).best(wanted)
	}
}

func (f *dateFormat) format(c *native.Call) (parts, error) {
	const latest = 8.64e15 // of a Date
	milliseconds := c.Number(1)
	if math.IsNaN(milliseconds) || math.Abs(milliseconds) > latest {
		return nil, native.RangeError("Invalid time value")
	}
	t := time.UnixMilli(int64(milliseconds)).In(f.zone.location)
	var all parts
	for _, each := range f.pattern {
		kind, text := literal, each.text
		if field := each.field(); field >= 0 {
			kind, text = fields[field].name, f.write(each, t)
		}
		// Browsers have kept the plain space before AM, because scripts parse such times.
		all.add(kind, strings.ReplaceAll(text, "\u202f", " "))
	}
	return all, nil
}

func (f *dateFormat) write(field token, t time.Time) string {
	width := cmp.Or(map[int]string{4: "wide/", 5: "narrow/"}[field.width], "abbreviated/")
	context := "format/"
	if field.letter == 'L' || field.letter == 'c' {
		context = "stand-alone/"
	}
	switch kind := field.field(); {
	case field.numeric():
		text := strconv.Itoa(numberOf(field, t))
		return zeros(field.width-len(text)) + text
	case kind == era:
		return f.table.Get(fmt.Sprint("era/", width, min(max(t.Year(), 0), 1)))
	case kind == month:
		return f.table.Get(fmt.Sprint("month/", context, width, int(t.Month())))
	case kind == weekday:
		return f.table.Get("day/" + context + width + strings.ToLower(t.Weekday().String()[:3]))
	case kind == dayPeriod:
		return f.period(field.letter, "period/"+width, t)
	case field.letter == 'O':
		return offsetName(f.table, t, field.width == 4)
	default:
		return f.zone.displayName(f.table, t, field.width == 4)
	}
}

func numberOf(field token, t time.Time) int {
	switch field.letter {
	case 'y', 'Y':
		inEra := max(t.Year(), 1-t.Year())
		if field.width == 2 {
			return inEra % 100
		}
		return inEra
	case 'M', 'L':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'K':
		return t.Hour() % 12
	case 'h':
		return cmp.Or(t.Hour()%12, 12)
	case 'H':
		return t.Hour()
	case 'k':
		return cmp.Or(t.Hour(), 24)
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	default:
		return t.Nanosecond() / int(math.Pow10(9-field.width))
	}
}

// period returns AM or PM, or for the letter B a phrase such as "in the morning".
func (f *dateFormat) period(letter byte, prefix string, t time.Time) string {
	half := prefix + t.Format("pm")
	if letter != 'B' {
		return f.table.Get(half)
	}
	flexible := prefix + strings.Split(f.table.Get("periods"), " ")[t.Hour()]
	shown := f.pattern.skeleton()
	if t.Hour() == 12 && (t.Minute() == 0 || shown[minute].letter == 0) && (t.Second() == 0 || shown[second].letter == 0) {
		return f.table.Get(prefix+"noon", flexible, half)
	}
	return f.table.Get(flexible, half)
}
