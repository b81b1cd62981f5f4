package fact

import (
	"maps"
	"slices"
	"strings"
)

// InheritAll lets a dependency use all that its component may use.
const InheritAll = "all"

// inheritable has the beginnings of the names of interfaces, by the words that Spin has for them.
// Other interfaces need [InheritAll].
var inheritable = map[string][]string{
	"ai_models": {"fermyon:spin/llm"},
	"allowed_outbound_hosts": {
		"wasi:http/", "wasi:sockets/", "spin:postgres/", "spin:mysql/", "spin:redis/", "spin:mqtt/", "fermyon:spin/http",
		"fermyon:spin/postgres", "fermyon:spin/mysql", "fermyon:spin/redis", "fermyon:spin/mqtt",
	},
	"environment":      {"wasi:cli/environment"},
	"files":            {"wasi:filesystem/"},
	"key_value_stores": {"wasi:keyvalue/", "spin:key-value/", "fermyon:spin/key-value"},
	"sqlite_databases": {"spin:sqlite/", "fermyon:spin/sqlite"},
	"variables":        {"wasi:config/", "spin:variables/", "fermyon:spin/variables", "fermyon:spin/config"},
}

// Inheritable returns the words for what a dependency can inherit, without [InheritAll].
func Inheritable() []string { return slices.Sorted(maps.Keys(inheritable)) }

// Inherits reports whether a dependency that inherits some words may call a function with the
// grants of its component.
func Inherits(words []string, iface, function string) bool {
	switch {
	case slices.Contains(words, InheritAll):
		return true
	case strings.HasPrefix(iface, "wasi:sockets/") && strings.HasSuffix(function, "listen"): // it would get the app's requests
		return false
	}
	return slices.ContainsFunc(words, func(word string) bool {
		return slices.ContainsFunc(inheritable[word], func(prefix string) bool { return strings.HasPrefix(iface, prefix) })
	})
}
