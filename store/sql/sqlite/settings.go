package sqlite

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
)

// settings are the pragmas that follow a guest from one of SQLite's connections to the next, with
// their defaults.
var settings = map[string]string{
	"analysis_limit": "0", "automatic_index": "1", "cache_size": "-2000", "case_sensitive_like": "0", "cell_size_check": "0",
	"foreign_keys": "1", "full_column_names": "0", "ignore_check_constraints": "0", "legacy_alter_table": "0", "query_only": "0",
	"recursive_triggers": "0", "reverse_unordered_selects": "0", "secure_delete": "0", "short_column_names": "1",
	"temp_store": "0", "trusted_schema": "1", writableSchema: "0",
	sqlitedriver.Lenient: "0", sqlitedriver.Limits: "0", sqlitedriver.LikeBlobs: "0", sqlitedriver.Defensive: "1",
}

func isSetting(name string) bool { return settings[name] != "" }

// parseSettings returns the values in [capability.SQLState.Settings].
func parseSettings(text string) map[string]string {
	values := map[string]string{}
	for one := range strings.SplitSeq(text, ";") {
		if name, value, _ := strings.Cut(strings.TrimPrefix(one, "PRAGMA "), "="); isSetting(name) {
			values[name] = value
		}
	}
	return values
}

func formatSettings(values map[string]string) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] != settings[name] {
			fmt.Fprintf(&text, "PRAGMA %s=%s;", name, values[name])
		}
	}
	return text.String()
}

// applySettings gives SQLite the settings of the guest, in place of those of the last one.
func (c *Conn) applySettings() error {
	if c.settings == c.state.Settings {
		return nil
	}
	has, wants := parseSettings(c.settings), parseSettings(c.state.Settings)
	for name, usual := range settings {
		if has[name] == wants[name] {
			continue
		}
		value, ok := wants[name]
		if !ok {
			value = usual
		}
		if err := c.set(name, value); err != nil {
			c.broken = true // it has some of the settings
			return err
		}
	}
	c.settings = c.state.Settings
	return nil
}

func (c *Conn) set(name, value string) error {
	switch {
	case c.dialect.setting(name) != nil:
		return c.setDialect(name, value == "1")
	case name == writableSchema:
		return c.setWritableSchema(value == "1")
	}
	return c.exec("PRAGMA " + name + " = '" + strings.ReplaceAll(value, "'", "''") + "'")
}

// applyPreset adds some settings of package sqlitedriver to those of the guest.
func (c *Conn) applyPreset(name string) error {
	preset := parseSettings(sqlitedriver.Settings(name))
	if preset["foreign_keys"] != "" && c.InTransaction() { // SQLite would ignore that setting
		return capability.Errorf(capability.InvalidRequest, "PRAGMA %s%s must precede the transaction", sqlitedriver.PragmaPrefix, name)
	}
	values := parseSettings(c.settings)
	maps.Copy(values, preset)
	c.state.Settings = formatSettings(values)
	return c.applySettings()
}

// noteSetting records the value that SQLite has made of a setting. It takes effect while its
// statement is prepared, even if that fails afterwards.
func (c *Conn) noteSetting(name string) error {
	query := "PRAGMA " + name
	switch {
	case name == "case_sensitive_like": // it can't be read
		query = "SELECT 'a' NOT LIKE 'A'"
	case c.dialect.setting(name) != nil:
		query = c.dialect.query(name)
	}
	n, err := c.number(query)
	if err != nil {
		c.broken = true // nobody knows its settings
		return err
	}
	values := parseSettings(c.settings)
	if values[name] = strconv.FormatInt(n, 10); name == "secure_delete" && n == 2 { // as a value, 2 means on
		values[name] = "fast"
	}
	c.settings = formatSettings(values)
	c.state.Settings = c.settings
	return nil
}
