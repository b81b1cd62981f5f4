package cli

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/wasmatrix/wasmatrix/logging"
)

// commandLineOnly lists the agent flags that a configuration file can't set.
var commandLineOnly = []string{"config", "check-config"}

// settings holds the merged values of the agent's flags. The command line overrides the
// environment, which overrides the configuration file, which overrides the defaults.
type settings struct {
	*cli.Command

	// The source of each value that was set: "command line", the name of an environment variable,
	// or FILE:LINE:COLUMN. Flags that have their default are missing.
	origins map[string]string
}

const fromCommandLine = "command line"

// readSettings reads the command line, the environment and the configuration file. It can be called
// again to pick up changes to the file. The error lists all problems in the file. If it is YAML,
// the valid settings are returned, too.
func readSettings(c *cli.Command) (*settings, error) {
	flags := agentFlags()
	for _, f := range flags {
		if text, ok := f.(*cli.StringFlag); ok {
			text.Config = trimmed // files with environment variables may end lines with CRLF
		}
	}
	merged, err := detached(&cli.Command{Name: c.FullName(), Flags: flags, Writer: c.Writer, ErrWriter: c.ErrWriter})
	if err != nil {
		return nil, err
	}
	s := &settings{Command: merged, origins: map[string]string{}}
	for name, value := range typed(c) {
		s.origins[name], err = fromCommandLine, errors.Join(err, s.Set(name, value))
	}
	for _, f := range flags {
		name := f.Names()[0]
		if value := os.Getenv(envName(name)); value != "" && !s.given(name) { // an empty one keeps the default
			s.origins[name], err = envName(name), errors.Join(err, s.Set(name, value))
		}
	}
	if err != nil {
		return nil, usagef(c, "%s", err)
	}
	if s.String("config") == "" {
		return s, nil
	}
	inFile := slices.DeleteFunc(slices.Clone(flags), func(f cli.Flag) bool {
		return slices.Contains(commandLineOnly, f.Names()[0])
	})
	file, err := readConfigFile(s.String("config"), inFile)
	if file == nil {
		return nil, s.invalid(err)
	}
	wrong := []error{err}
	for name, one := range file {
		if s.origins[name] != "" {
			continue
		}
		s.origins[name] = one.place
		for _, value := range one.values {
			if err := s.Set(name, value); err != nil {
				wrong = append(wrong, fmt.Errorf("%s: %s: %w", one.place, name, err))
			}
		}
	}
	return s, s.invalid(errors.Join(wrong...))
}

// given reports whether a flag was set, as opposed to having its default.
func (s *settings) given(name string) bool { return s.origins[name] != "" }

// ip returns an IP address without the brackets that URLs need around IPv6 addresses.
func (s *settings) ip(name string) string {
	text := s.String(name)
	if inner, ok := strings.CutPrefix(text, "["); ok && strings.HasSuffix(inner, "]") {
		return strings.TrimSuffix(inner, "]")
	}
	return text
}

// value is the value of a flag.
type value struct {
	text  string // as a user writes it
	shown string // text with secrets removed
	from  string // its source; empty for the default
}

// value returns the value of a flag.
func (s *settings) value(f cli.Flag) value {
	name := f.Names()[0]
	v := value{text: fmt.Sprint(s.Value(name)), from: s.origins[name]}
	items := []string{v.text}
	if list, ok := s.Value(name).([]string); ok {
		items = splitCommas(list)
		v.text = strings.Join(items, ", ")
	}
	if doc, ok := f.(cli.DocGenerationFlag); ok && v.from == "" {
		v.text = defaultOf(doc) // describes defaults that depend on the host
		items = []string{v.text}
	}
	for i := range items {
		switch {
		case valueName(f) == "URL":
			items[i] = hostOf(items[i])
		case valueName(f) == "TOKEN" && items[i] != "" && !strings.HasPrefix(items[i], "@"):
			items[i] = "REDACTED"
		}
	}
	v.shown = logging.WithoutUserinfo(strings.Join(items, ", "))
	return v
}

// hostOf returns the scheme and host of a URL. The rest may be secret: many webhook receivers
// authenticate by path or query.
func hostOf(address string) string {
	u, err := url.Parse(address)
	switch {
	case address == "":
		return ""
	case err != nil || u.Host == "":
		return "REDACTED"
	case strings.Trim(u.Path, "/")+u.RawQuery == "":
		return u.Scheme + "://" + u.Host
	}
	return u.Scheme + "://" + u.Host + "/REDACTED"
}

// settingsError is an error that lists all problems of a configuration.
type settingsError struct{ problems []string }

func (e *settingsError) Error() string { return strings.Join(e.problems, "; ") }

var flagInMessage = regexp.MustCompile(`--([a-z][a-z-]*)`)

// invalid converts err, which may be nil or joined, into a usage error that lists each problem
// once. A message that names a flag is prefixed with the source of the flag's value, unless that is
// the command line.
func (s *settings) invalid(err error) error {
	if err == nil {
		return nil
	}
	all := &settingsError{}
	for _, one := range unjoin(err) {
		message := one.Error()
		for _, m := range flagInMessage.FindAllStringSubmatch(message, -1) {
			if from := s.origins[m[1]]; from != "" && from != fromCommandLine {
				message = from + ": " + message
				break
			}
		}
		if !slices.Contains(all.problems, message) {
			all.problems = append(all.problems, message)
		}
	}
	return s.usage(all)
}

func (s *settings) usage(wrong *settingsError) error {
	return &usageError{command: s.Name, message: wrong.Error(), cause: wrong}
}

// unjoin returns the errors that were combined with errors.Join, or err itself.
func unjoin(err error) []error {
	if err == nil {
		return nil
	}
	joined, ok := err.(interface{ Unwrap() []error }) // not errors.As: a wrapping error adds context
	if !ok {
		return []error{err}
	}
	var all []error
	for _, one := range joined.Unwrap() {
		all = append(all, unjoin(one)...)
	}
	return all
}
