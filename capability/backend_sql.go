package capability

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// OptionSSLMode is the option of an SQL server's URL that says how to use TLS.
const OptionSSLMode = "sslmode"

// The values of [OptionSSLMode].
const (
	SSLDisable    = "disable"
	SSLPrefer     = "prefer"      // TLS if the server offers it, with any certificate
	SSLRequire    = "require"     // TLS with any certificate
	SSLVerifyCA   = "verify-ca"   // a trusted authority has signed the certificate
	SSLVerifyFull = "verify-full" // and it is for the host
)

// sslModes translates the words of PostgreSQL, MySQL and their drivers.
var sslModes = map[string]string{
	"disable": SSLDisable, "disabled": SSLDisable, "false": SSLDisable,
	"prefer": SSLPrefer, "preferred": SSLPrefer, "allow": SSLPrefer,
	"require": SSLRequire, "required": SSLRequire, "skip-verify": SSLRequire, "no-verify": SSLRequire,
	"accept-invalid-certs": SSLRequire, `{"rejectunauthorized":false}`: SSLRequire,
	"verify-ca": SSLVerifyCA, "verify-full": SSLVerifyFull, "verify-identity": SSLVerifyFull,
	"true": SSLVerifyFull, "strict": SSLVerifyFull, `{"rejectunauthorized":true}`: SSLVerifyFull,
}

// postgresOptions are passed on to the driver or the server, with the values that each may have.
var postgresOptions = map[string][]string{
	"application_name": nil, "options": nil, "search_path": nil,
	"channel_binding":      {"disable", "prefer", "require"},
	"sslnegotiation":       {"postgres", "direct"},
	"target_session_attrs": {"any", "read-write", "read-only", "primary", "standby", "prefer-standby"},
}

// Dialect returns the kind of database of a backend for the type sql.
func (b Backend) Dialect() Dialect {
	if len(b.Hosts) == 0 {
		return SQLite
	}
	return Dialect(b.Scheme)
}

// parseSQL parses what follows the hosts in the URL of an SQL server.
func (b *Backend) parseSQL(path, query string) (err error) {
	if b.Scheme == "postgresql" {
		b.Scheme = string(Postgres)
	}
	if strings.Contains(path, "@") { // the rest of a password
		return errServer
	}
	if b.DatabaseName, err = url.PathUnescape(path); err != nil || strings.ContainsAny(b.DatabaseName, "/\x00") {
		return errors.New("want the name of a database after the /")
	}
	if b.Dialect() == MySQL && len(b.Hosts) > 1 {
		return errors.New("want one server")
	}
	options, err := parseQuery(query)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		for _, value := range options[name] {
			if err := b.parseSQLOption(name, value); err != nil && strings.Contains(query, "@") {
				return errServer // the name may be part of a password
			} else if err != nil {
				return fmt.Errorf("option %q: %w", clip(name), err)
			}
		}
	}
	if b.User == "" {
		return errors.New("want a user, as in USER:PASSWORD@HOST")
	}
	return nil
}

func (b *Backend) parseSQLOption(name, value string) error {
	if strings.Contains(value, "\x00") {
		return errors.New("it contains a zero byte")
	}
	switch strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name)) {
	case "user":
		b.User = value
	case "password":
		b.Password = value
	case "sslmode", "ssl", "tls", "sslaccept":
		mode, ok := sslModes[strings.ReplaceAll(strings.ToLower(value), "_", "-")]
		if !ok {
			return errors.New("want disable, prefer, require, verify-ca or verify-full")
		}
		return b.setOption(OptionSSLMode, mode)
	case "sslrootcert", "sslca":
		if value != "system" {
			return fmt.Errorf("nodes read no files for a backend; remove the option, and use --set %s=@FILE", ConfigCA)
		}
		return b.setOption(OptionSSLMode, SSLVerifyFull)
	case "sslcert", "sslkey":
		return errors.New("client certificates aren't supported; use a password")
	case "connecttimeout", "timeout", "pooltimeout":
		return fmt.Errorf("remove it, and use --set %s=DURATION", ConfigTimeout)
	case "connectionlimit", "poolmaxconns":
		return fmt.Errorf("remove it, and use --set %s=N", ConfigMaxConnections)
	case "charset":
		if !strings.HasPrefix(strings.ToLower(value), "utf8") {
			return errors.New("text is always UTF-8; remove the option")
		}
	case "parsetime", "reconnect", "pgbouncer", "supa": // hosting providers print them for other drivers
	case "schema", "currentschema":
		return b.parseSQLOption("search_path", value)
	default:
		allowed, ok := postgresOptions[name]
		if !ok || b.Dialect() != Postgres {
			return errors.New("it is unknown; remove it")
		}
		if allowed != nil && !slices.Contains(allowed, value) {
			return fmt.Errorf("want one of %s", strings.Join(allowed, ", "))
		}
		return b.setOption(name, value)
	}
	return nil
}

func (b *Backend) setOption(name, value string) error {
	if before, ok := b.Options[name]; ok && before != value {
		return fmt.Errorf("another option sets %s to something else; keep one", name)
	}
	if b.Options == nil {
		b.Options = map[string]string{}
	}
	b.Options[name] = value
	return nil
}

// sqlSuffix returns the database and the options of an SQL server's URL.
func (b Backend) sqlSuffix() (s string) {
	if b.DatabaseName != "" {
		s = "/" + strings.ReplaceAll(url.PathEscape(b.DatabaseName), "@", "%40")
	}
	options := url.Values{}
	for name, value := range b.Options {
		options.Set(name, value)
	}
	if options.Has("options") { // settings of the server, which may be keys
		options.Set("options", "xxxxx")
	}
	if len(options) > 0 {
		s += "?" + options.Encode()
	}
	return s
}
