package sqlite

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
)

var (
	// uriOptions are SQLite's own, which count only after "file:".
	uriOptions = []string{"mode", "cache", "immutable"}
	// protections are the options without which a database would be open to more people.
	protections = []string{"_auth", "_auth_user"}
	// poolOptions count in a pool with any driver. Apps have them for their constraints.
	poolOptions = []string{
		"_case_sensitive_like", "_foreign_keys", "_ignore_check_constraints", "_query_only", "_recursive_triggers", "mode",
	}
)

// aliases has the short names of options. A short name overrides the long one.
var aliases = map[string]string{
	"_fk": "_foreign_keys", "_rt": "_recursive_triggers", "_cslike": "_case_sensitive_like", "_journal": "_journal_mode",
	"_vacuum": "_auto_vacuum", "_defer_fk": "_defer_foreign_keys", "_timeout": "_busy_timeout", "_sync": "_synchronous",
}

// preset begins the pragmas of internal/sqlitedriver.
const preset = "wasmatrix_as_"

const boolean, number = "0 1 false true no yes off on", "number"

// knownOptions has the values of the options that the drivers share, and the pragmas that they set.
// Those without a pragma are read elsewhere, or ask for no more than a replicated database does.
var knownOptions = map[string]struct{ pragma, values string }{
	"_auto_vacuum":              {"auto_vacuum", "0 1 2 none full incremental"},
	"_busy_timeout":             {"busy_timeout", number},
	"_cache_size":               {"cache_size", number},
	"_case_sensitive_like":      {"case_sensitive_like", boolean},
	"_defensive":                {"", boolean + " t f"},
	"_defer_foreign_keys":       {"defer_foreign_keys", boolean},
	"_dqs":                      {"lenient_syntax", boolean},
	"_error_rc":                 {"", boolean + " t f"},
	"_foreign_keys":             {"foreign_keys", boolean},
	"_ignore_check_constraints": {"ignore_check_constraints", boolean},
	"_journal_mode":             {"journal_mode", "delete truncate persist memory wal off"},
	"_mutex":                    {"", "no full"},
	"_query_only":               {"query_only", boolean},
	"_recursive_triggers":       {"recursive_triggers", boolean},
	"_secure_delete":            {"secure_delete", boolean + " fast"},
	"_stmt_cache_size":          {"", number},
	"_synchronous":              {"", "0 1 2 3 off normal full extra"},
	"_txlock":                   {"", "deferred immediate exclusive"},
	"_writable_schema":          {"writable_schema", boolean},
	"cache":                     {"", "shared private"},
	"immutable":                 {"query_only", boolean},
	"mode":                      {"", "ro rw rwc memory"},
}

// defaults returns the pragmas that give a connection the defaults of the real driver.
func (d Driver) defaults() []string {
	if d.Strict {
		return []string{"busy_timeout = 60000", preset + d.Name}
	}
	return []string{preset + d.Name}
}

// read takes the options of a database, and removes the unsupported ones.
func (s *Settings) read(d Driver, file string, options url.Values) error {
	if err := refuseEncryption(options); err != nil {
		return err
	}
	s.pragmas = d.defaults()
	supported := d.Rules.Options
	if Locate == nil {
		supported = slices.Concat(supported, poolOptions)
	} else {
		s.Rules = *d.Rules
	}
	for short, long := range aliases {
		if options.Has(short) && slices.Contains(supported, long) {
			options.Del(long)
		}
	}
	var last []string
	for _, option := range slices.Sorted(maps.Keys(options)) {
		name, value := cmp.Or(aliases[option], option), options.Get(option)
		switch known := knownOptions[name]; {
		case name == "vfs" && (value == "" || value == "memdb" || value == "os" || strings.HasPrefix(value, "unix")):
		case name == "vfs", slices.Contains(protections, name):
			return fmt.Errorf("replicated databases don't have the option %s; remove it", option)
		case !slices.Contains(supported, name) && (!slices.Contains(uriOptions, name) || !strings.HasPrefix(file, "file:")):
			remark.Once("the option %s of the database %s has no effect", option, file)
			options.Del(option)
		case value == "" || known.values == "":
		case known.values == number && !isNumber(value):
			return fmt.Errorf("invalid %s %q: want a number", option, value)
		case known.values != number && !slices.Contains(strings.Fields(known.values), strings.ToLower(value)):
			return fmt.Errorf("invalid %s %q: want one of %s", option, value, known.values)
		case name == "_defensive" && slices.Contains([]string{"1", "true", "yes", "on", "t"}, strings.ToLower(value)):
			s.pragmas = append(s.pragmas, preset+"defensive")
		case known.pragma == "auto_vacuum", known.pragma == "busy_timeout", name == "immutable": // they must precede all writes
			s.pragmas = append(s.pragmas, known.pragma+" = '"+value+"'")
		case known.pragma != "":
			last = append(last, known.pragma+" = '"+value+"'")
		}
	}
	s.lock, s.pragmas = options.Get("_txlock"), slices.Concat(s.pragmas, options["_pragma"], last)
	if options.Get("mode") == "ro" {
		s.pragmas = append(s.pragmas, "query_only = 1")
	}
	return d.Configure(options, s)
}

func isNumber(text string) bool {
	_, err := strconv.Atoi(text)
	return err == nil
}
