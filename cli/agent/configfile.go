package agent

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

// configLimit is the maximum size of a configuration file in bytes. A larger file is something
// else.
const configLimit = 1 << 20

// setting is the value that a configuration file gives to one flag.
type setting struct {
	values []string // in command-line syntax; one element, except for lists
	place  string   // FILE:LINE:COLUMN
}

// configReader reads a configuration file. Keys are flag names, and the type of a flag determines
// the type of its value.
type configReader struct {
	file     string
	flags    []cli.Flag
	settings map[string]setting
	errs     []error
}

func readConfigFile(name string, flags []cli.Flag) (map[string]setting, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, configLimit+1))
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	if len(raw) > configLimit {
		return nil, fmt.Errorf("--config: %s is larger than %s; is it a configuration file?", name, output.Size(configLimit))
	}
	return decodeConfig(name, raw, flags)
}

// decodeConfig parses the content of a configuration file. The error lists all problems, each with
// file, line and column. Unless the file is not YAML, the valid settings are returned, too.
func decodeConfig(name string, raw []byte, flags []cli.Flag) (map[string]setting, error) {
	r := &configReader{file: name, flags: flags, settings: map[string]setting{}}
	raw = bytes.ReplaceAll(raw, []byte("\u00a0"), []byte(" ")) // text from web pages has such spaces
	loader, err := yaml.NewLoader(bytes.NewReader(raw))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var document, more yaml.Node
	switch err := loader.Load(&document); {
	case errors.Is(err, io.EOF): // empty, or only comments
		return r.settings, nil
	case err != nil:
		return nil, r.syntax(err)
	}
	if err := loader.Load(&more); !errors.Is(err, io.EOF) {
		if err != nil {
			return nil, r.syntax(err)
		}
		return nil, fmt.Errorf("%s: found a second YAML document; only one is allowed", r.place(&more))
	}
	r.root(document.Content[0])
	return r.settings, errors.Join(r.errs...)
}

// syntax formats a syntax error from the YAML library.
func (r *configReader) syntax(err error) error {
	at := r.file
	var one *yaml.LoadError
	if !errors.As(err, &one) {
		return fmt.Errorf("%s: invalid YAML: %w", at, err)
	}
	if one.Mark.Line > 0 {
		at += fmt.Sprintf(":%d:%d", one.Mark.Line, max(one.Mark.Column, 1))
	}
	message := one.Message
	if one.ContextMsg != "" {
		message += ", " + one.ContextMsg
	}
	return fmt.Errorf("%s: invalid YAML: %s", at, message)
}

func (r *configReader) place(n *yaml.Node) string {
	return fmt.Sprintf("%s:%d:%d", r.file, n.Line, n.Column)
}

func (r *configReader) reject(n *yaml.Node, format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf("%s: "+format, append([]any{r.place(n)}, args...)...))
}

func (r *configReader) root(n *yaml.Node) {
	if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" {
		return
	}
	if n.Kind != yaml.MappingNode {
		r.reject(n, "expected settings such as `voters: 3`, got %s", describeNode(n))
		return
	}
	r.pairs(n, func(key, value *yaml.Node) {
		f := r.flag(key)
		if f == nil {
			return
		}
		s, before := setting{place: r.place(value)}, len(r.errs)
		switch {
		case value.Kind == yaml.AliasNode:
			r.reject(value, "%s: aliases are not supported; repeat the value", key.Value)
			return
		case value.ShortTag() == "!!null":
			r.reject(value, "%s has no value; set one or remove the line", key.Value)
			return
		}
		if list, ok := f.(*cli.StringSliceFlag); ok {
			s.values = r.list(list, value)
		} else if word, ok := r.scalar(f, value); ok {
			s.values = []string{word}
		}
		if len(r.errs) == before {
			r.settings[key.Value] = s
		}
	})
}

// pairs calls each for the entries of a mapping. It rejects duplicate keys and keys that aren't
// plain text.
func (r *configReader) pairs(n *yaml.Node, each func(key, value *yaml.Node)) {
	first := map[string]*yaml.Node{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch before := first[key.Value]; {
		case !isPlain(key):
			r.reject(key, "keys must be words, got %s", describeNode(key))
		case before != nil:
			r.reject(key, "duplicate key %s, first set in line %d; remove one", key.Value, before.Line)
		default:
			first[key.Value] = key
			each(key, value)
		}
	}
}

// flag returns the flag that a key sets. For unknown keys it records an error and returns nil.
func (r *configReader) flag(key *yaml.Node) cli.Flag {
	names := make([]string, 0, len(r.flags))
	for _, f := range r.flags {
		if f.Names()[0] == key.Value {
			return f
		}
		names = append(names, f.Names()[0])
	}
	switch best := usage.Similar(key.Value, names); {
	case slices.Contains(CommandLineOnly, key.Value):
		r.reject(key, "%s can only be set on the command line or in the environment", key.Value)
	case best != "":
		r.reject(key, "unknown setting %q; did you mean %q?", key.Value, best)
	default:
		r.reject(key, "unknown setting %q; settings have the names of the `wasmatrix agent` flags", key.Value)
	}
	return nil
}

// list reads one or several values or, for a flag that takes K=V, a map.
func (r *configReader) list(f *cli.StringSliceFlag, n *yaml.Node) []string {
	name := f.Names()[0]
	var words []string
	switch {
	case n.Kind == yaml.MappingNode && flags.ValueName(f) == "K=V":
		r.pairs(n, func(key, value *yaml.Node) {
			word, ok := r.text(name+" "+key.Value, value)
			switch {
			case strings.ContainsAny(key.Value, "=,"):
				r.reject(key, "%s keys must not contain an equals sign or a comma", name)
			case strings.Contains(word, ","):
				r.reject(value, "%s %s: must not contain a comma", name, key.Value)
			case ok:
				words = append(words, key.Value+"="+word)
			}
		})
	case n.Kind == yaml.SequenceNode:
		for _, one := range n.Content {
			if word, ok := r.text(name, one); ok {
				words = append(words, word)
			}
		}
	default:
		if word, ok := r.text(name, n); ok {
			words = append(words, word)
		}
	}
	return words
}

// text reads a single value, with or without quotes.
func (r *configReader) text(what string, n *yaml.Node) (string, bool) {
	if !isPlain(n) {
		r.reject(n, "%s: must be a single value, got %s", what, describeNode(n))
		return "", false
	}
	return strings.TrimSpace(n.Value), true
}

// isPlain reports whether a node is text that may lack quotes. YAML then guesses a type from its
// look, but the flag decides what it means.
func isPlain(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp"}, n.ShortTag())
}

// scalar reads a single value and checks it against the flag's type.
func (r *configReader) scalar(f cli.Flag, n *yaml.Node) (string, bool) {
	name := f.Names()[0]
	word, ok := r.text(name, n)
	if !ok {
		return "", false
	}
	word, err := flags.Readable(f, word)
	if _, wrong := flags.ParseSize(word); wrong != nil && flags.ValueName(f) == "SIZE" {
		err = errors.New("must be a size such as 8GiB")
	}
	if err != nil {
		r.reject(n, "%s: %w, got %s", name, err, describeNode(n))
	}
	return word, err == nil
}

// describeNode describes the type and value of a node for error messages.
func describeNode(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "a map"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.Kind == yaml.AliasNode:
		return "an alias"
	case n.ShortTag() == "!!null":
		return "no value"
	case strings.Contains(n.Value, "://"): // it may contain a password
		return "a URL"
	case n.ShortTag() == "!!str":
		return fmt.Sprintf("the string %q", output.Shorten(n.Value, 40))
	default:
		return "the " + strings.TrimLeft(n.ShortTag(), "!") + " " + output.Shorten(n.Value, 40)
	}
}
