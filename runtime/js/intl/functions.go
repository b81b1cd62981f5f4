package intl

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/runtime/js/intl/cldr"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are declared in service.ts.
var Functions = native.Functions{
	"intlResolve":   resolve,
	"intlFormat":    format,
	"intlParts":     formatToParts,
	"intlCompare":   compare,
	"intlSupports":  supports,
	"intlLocale":    describeLocale,
	"intlLikely":    likelyLocale,
	"intlCase":      changeCase,
	"intlSegments":  segments,
	"intlWeek":      week,
	"intlOffset":    zoneOffset,
	"intlAllValues": allValues,
}

// kind is a class of Intl.
type kind struct {
	// has reports whether the class has data for a locale.
	has func(locale) bool
	// build reads the options. It returns what does the work, unless it has failed them.
	build func(locale, *options) any
}

var kinds = map[string]kind{
	"Collator":           {hasCollation, newCollator},
	"DateTimeFormat":     {hasTable, newDateFormat},
	"ListFormat":         {hasTable, newListFormat},
	"NumberFormat":       {hasTable, newNumberFormat},
	"PluralRules":        {hasPlurals, newPluralSelector},
	"RelativeTimeFormat": {hasTable, newRelativeFormat},
	"Segmenter":          {hasSegments, newSegmenter},
}

// formatter formats the arguments that follow its description. Many guests use it at once.
type formatter interface {
	format(c *native.Call) (parts, error)
}

// service is an object of a class of Intl.
type service struct {
	worker   any
	resolved native.JSON
}

const (
	longestDescription = 4096
	mostServices       = 256
)

// services has the recent services by their descriptions. When it is full, it starts anew.
var services = struct {
	sync.RWMutex

	all map[string]*service
}{all: map[string]*service{}}

// serviceOf returns the service that the first argument describes.
func serviceOf(c *native.Call) (*service, error) {
	text := c.Text(0)
	services.RLock()
	s := services.all[text]
	services.RUnlock()
	if s != nil {
		return s, nil
	}
	if len(text) > longestDescription {
		return nil, native.RangeError("the locales and options of Intl have more than %d characters", longestDescription)
	}
	var d description
	c.Decode(0, &d)
	s, err := d.build()
	if err != nil {
		return nil, err
	}
	services.Lock()
	defer services.Unlock()
	if len(services.all) == mostServices {
		clear(services.all)
	}
	services.all[text] = s
	return s, nil
}

// description has the arguments of a constructor.
type description struct {
	Kind    string            `json:"kind"`
	Locales []string          `json:"locales"`
	Options map[string]string `json:"options"`
}

func (d description) build() (*service, error) {
	k, ok := kinds[d.Kind]
	if !ok {
		return nil, native.TypeError("Intl has no class %s", d.Kind)
	}
	l, err := chooseLocale(d.Kind, d.Locales, k.has)
	if err != nil {
		return nil, err
	}
	o := &options{given: d.Options, locale: l, keywords: map[string]string{}}
	o.choice("localeMatcher", "", "lookup", "best fit")
	worker := k.build(l, o)
	if o.err != nil {
		return nil, o.err
	}
	l.keywords, l.extensions = o.keywords, nil
	return &service{worker, fmt.Appendf(nil, `{"locale":%q%s}`, l, o.resolved)}, nil
}

func resolve(c *native.Call) (any, error) {
	s, err := serviceOf(c)
	if err != nil {
		return nil, err
	}
	return s.resolved, nil
}

func partsOf(c *native.Call, asText bool) (parts, error) {
	s, err := serviceOf(c)
	if err != nil {
		return nil, err
	}
	f, ok := s.worker.(formatter)
	if !ok {
		return nil, native.TypeError("this class of Intl formats nothing")
	}
	if date, ok := f.(*dateFormat); ok && date.isISO && asText {
		return nil, native.RangeError(`Intl has the calendar "iso8601" only for formatToParts: use gregory`)
	}
	return f.format(c)
}

func format(c *native.Call) (any, error) {
	all, err := partsOf(c, true)
	return all.String(), err
}

func formatToParts(c *native.Call) (any, error) {
	all, err := partsOf(c, false)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(append(parts{}, all...))
	return native.JSON(encoded), err
}

func supports(c *native.Call) (any, error) {
	l, err := parseLocale(c.Text(1))
	k, ok := kinds[c.Text(0)]
	return err == nil && ok && k.has(l), err
}

func allValues(c *native.Call) (any, error) {
	shared := cldr.Shared()
	switch key := c.Text(0); key {
	case "calendar":
		return []string{"gregory"}, nil
	case "collation":
		return slices.Sorted(maps.Keys(collations)), nil
	case "currency":
		return strings.Fields(shared.Get("currencies")), nil
	case "numberingSystem":
		return []string{"latn"}, nil
	case "timeZone":
		return zoneNames(), nil
	case "unit":
		return strings.Fields(shared.Get("units")), nil
	default:
		return nil, native.RangeError(
			"supportedValuesOf knows calendar, collation, currency, numberingSystem, timeZone and unit, but not %.40q", key)
	}
}
